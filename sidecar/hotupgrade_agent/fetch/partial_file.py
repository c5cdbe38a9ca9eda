"""Pure: how much of a file was received, and whether a response continues it (RFC 9110, 14)."""

import re
from dataclasses import dataclass

from hotupgrade_agent.http.head import Head

CONTENT_RANGE = re.compile(r"bytes\s+([0-9]{1,18})-[0-9]{1,18}/([0-9]{1,18}|\*)", re.IGNORECASE)
WHOLE, NO_SUCH_RANGE = (200, 203), 416


@dataclass(frozen=True)
class PartialFile:
    size: int = 0
    total: int | None = None  # the file's length; None: unknown
    etag: str = ""  # a strong one, which changes with the file
    in_parts: bool = False  # the server supports ranges
    has_end: bool = False  # one response contains it, with its length

    def can_resume(self) -> bool:
        return self.size > 0 and (self.in_parts or bool(self.etag))

    def is_whole(self) -> bool:
        """Parts without a total length end when the server has no further one."""
        return not self.in_parts if self.total is None else self.size >= self.total

    def is_at_end(self, head: Head) -> bool:
        """Whether the response says that the parts of a file of unknown length are complete."""
        return head.status == NO_SUCH_RANGE and self.total is None and self.can_resume()

    def headers(self) -> dict[str, str]:
        """The headers of a request for the rest; none if the file must be fetched from the
        start."""
        if not self.can_resume():
            return {}
        condition = {"If-Range": self.etag} if self.etag else {}
        return {"Range": f"bytes={self.size}-", **condition}

    def before(self, head: Head) -> "PartialFile | None":
        """The file before the body of this response is added. None: the body does not continue
        it."""
        named = head.get("etag")
        etag = named if named.startswith('"') else ""  # a weak one begins with W/
        found = CONTENT_RANGE.match(head.get("content-range"))
        is_tail = found is not None and int(found[1]) > 0  # some proxies send it with 200
        if head.status in WHOLE and not is_tail:
            has_end = head.chunked or head.length is not None
            return PartialFile(total=head.length, etag=etag, has_end=has_end)
        if head.status not in (*WHOLE, 206) or found is None:
            return None
        known = self if self.can_resume() else PartialFile()
        total = known.total if found[2] == "*" else int(found[2])
        is_other = (named and known.etag not in ("", named)) or known.total not in (None, total)
        if int(found[1]) != known.size or is_other:
            return None
        return PartialFile(known.size, total, etag or known.etag, in_parts=True)
