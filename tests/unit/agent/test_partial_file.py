"""Whether a response has the rest of a file."""

import pytest

from hotupgrade_agent.fetch.partial_file import PartialFile
from hotupgrade_agent.http import head as http_head

HAD = PartialFile(size=100, total=300)


def head(status: int, *fields: str) -> http_head.Head:
    return http_head.parse([f"HTTP/1.1 {status} X".encode(), *(f.encode() for f in fields)])


@pytest.mark.parametrize(
    ("had", "headers"),
    [
        (PartialFile(), {}),
        (PartialFile(size=100), {"Range": "bytes=100-"}),
        (HAD, {"Range": "bytes=100-299"}),
    ],
)
def test_the_rest_is_asked_for_up_to_its_last_byte(
    had: PartialFile, headers: dict[str, str]
) -> None:
    assert had.headers() == headers


@pytest.mark.parametrize(
    ("had", "fields", "size"),
    [
        (HAD, ["Content-Range: bytes 100-299/300"], 100),
        (HAD, ["content-range: Bytes 100-149/*"], 100),
        (HAD, ["Content-Range: bytes 100-149/300", 'ETag: "2"'], 100),
        (HAD, ["Content-Range: bytes 100-149/300", "Content-Encoding: gzip"], None),
        (HAD, ["Content-Range: bytes 100-149/301"], None),
        (HAD, ["Content-Range: bytes 50-149/300"], None),
        (HAD, ["Content-Type: multipart/byteranges; boundary=x"], None),
        (PartialFile(), ["Content-Range: bytes 0-49/300"], 0),
        (PartialFile(), ["Content-Range: bytes 50-99/300"], None),
        (PartialFile(size=50), ["Content-Range: bytes 0-49/300"], 0),
    ],
)
def test_a_part_is_taken_where_it_is_the_next_one(
    had: PartialFile, fields: list[str], size: int | None
) -> None:
    found = had.before(head(206, *fields))
    assert (found and (found.size, found.total)) == (None if size is None else (size, 300))


@pytest.mark.parametrize(
    ("fields", "file"),
    [
        (
            ["Content-Length: 300", "Content-Encoding: GZIP"],
            PartialFile(0, 300, "gzip", has_end=True),
        ),
        (["Transfer-Encoding: chunked", "Content-Encoding: identity"], PartialFile(has_end=True)),
        ([], PartialFile()),
    ],
)
def test_the_whole_file_takes_the_place_of_a_part(fields: list[str], file: PartialFile) -> None:
    assert HAD.before(head(200, *fields)) == file


@pytest.mark.parametrize("status", [204, 304, 403, 416])
def test_what_has_no_file_is_none(status: int) -> None:
    assert HAD.before(head(status)) is None
