"""A digest may be written as tools print it."""

import msgspec
import pytest

from hotupgrade_api.artifact import Artifact
from hotupgrade_api.revision import revision_of

DIGITS = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"


def artifacts(sha256: str) -> list[Artifact]:
    file = {"source": {"http": {"url": "https://example.com/orders"}}, "sha256": sha256}
    return [msgspec.convert(raw, Artifact) for raw in (file, {"platforms": {"linux/amd64": file}})]


@pytest.mark.parametrize(
    "pasted",
    [
        DIGITS.upper(),
        f"sha256:{DIGITS}",
        f"SHA256:{DIGITS.upper()}",
        f"{DIGITS}\n",
        f"{DIGITS}  -",
        f"{DIGITS} *dist/my orders",
        f" {DIGITS}  orders_1.2.0_linux_amd64.tar.gz\r\n",
    ],
)
def test_spelling_changes_neither_the_revision_nor_what_an_agent_gets(pasted: str) -> None:
    for found, plain in zip(artifacts(pasted), artifacts(DIGITS), strict=True):
        assert revision_of(found) == revision_of(plain)
        assert f'"sha256":"{DIGITS}"'.encode() in msgspec.json.encode(found)


@pytest.mark.parametrize(
    "pasted",
    ["", " ", DIGITS[1:], f"{DIGITS}0", f"sha512:{DIGITS}", f"{DIGITS}  a\n{DIGITS}  b\n"],
)
def test_other_text_is_refused(pasted: str) -> None:
    with pytest.raises(msgspec.ValidationError, match="sha256"):
        artifacts(pasted)
