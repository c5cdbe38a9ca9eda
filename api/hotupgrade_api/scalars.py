"""Scalar types with bounds and patterns, for the fields of the resource."""

from typing import Annotated, Literal

import msgspec

NonEmpty = Annotated[str, msgspec.Meta(min_length=1)]
Name = Annotated[str, msgspec.Meta(min_length=1, max_length=253)]
# As people paste it: a line of sha256sum or checksums.txt, or with the prefix of a registry.
PASTED_SHA256 = r"^[ \t]*([Ss][Hh][Aa]256:)?[0-9a-fA-F]{64}([ \t][^\r\n]*)?\s*$"
Sha256 = Annotated[str, msgspec.Meta(max_length=512, pattern=PASTED_SHA256)]
Seconds = Annotated[int, msgspec.Meta(ge=0, le=86400)]
Port = Annotated[int, msgspec.Meta(ge=1, le=65535)]
Scheme = Literal["HTTP", "HTTPS"]
# Without these bounds, a calculation with the number of a hostile peer could fail.
Bytes = Annotated[int, msgspec.Meta(ge=0, le=(1 << 63) - 1)]
UnixSeconds = Annotated[float, msgspec.Meta(ge=0, le=1e11)]  # until the year 5138
Percent = Annotated[int, msgspec.Meta(ge=0, le=100)]
IntOrPercent = int | Annotated[str, msgspec.Meta(pattern="^(100|[1-9]?[0-9])%$")]
Version = Annotated[str, msgspec.Meta(max_length=128, pattern=r"^[^\x00-\x1f\x7f]*$")]
Url = Annotated[str, msgspec.Meta(max_length=2048, pattern="^https?://")]
