"""Servers, caches and proxies answer in many ways that HTTP allows: the agent gets the file, or
says why not. What it takes from a hostile one has a bound."""

import asyncio
import gzip
import hashlib
import itertools
import os
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from hotupgrade_agent.fetch.outbound import DIRECT, Outbound
from hotupgrade_agent.fetch.retry import RetryPolicy
from hotupgrade_agent.fetch.staging import stage
from hotupgrade_agent.store import Store
from hotupgrade_agent.upgrade.failure import Failed
from hotupgrade_api.artifact import Artifact, HttpSource, Source
from hotupgrade_api.proxies import Proxies
from tests.functional.network.raw_server import OK, answer, serving
from tests.functional.network.tls import SERVER_NAME, served_by_tls, server_pem

FILE = os.urandom(300_000)
Answering = Callable[[bytes], bytes]
QUICK = RetryPolicy(tries=4, first_pause_seconds=0.01)
ETAG = 'ETag: "1"'


async def fetched(folder: Path, url: str, outbound: Outbound = DIRECT, most: int = 0) -> str:
    """`staged`, or the reason of the failure and what it says."""
    artifact = Artifact(
        source=Source(http=HttpSource(url=url)),
        sha256=hashlib.sha256(FILE).hexdigest(),
        size_limit_bytes=most or 1 << 30,
    )
    store = Store(folder, 1 << 30)
    try:
        program = await stage(artifact, store, QUICK, outbound)
    except Failed as error:
        return f"{error.reason}: {error}"
    assert (store.root / program.file).read_bytes() == FILE
    return "staged"


def start_of(head: bytes) -> int:
    found = re.search(rb"Range: bytes=(\d+)-", head)
    return int(found[1]) if found else 0


def part(head: bytes, size: int, *headers: str) -> bytes:
    """At most so many bytes from where it was asked."""
    start = start_of(head)
    body = FILE[start : start + size]
    what = f"Content-Range: bytes {start}-{start + len(body) - 1}/{len(FILE)}"
    return answer(body, what, *headers, status="206 Partial Content")


def rest(head: bytes) -> bytes:
    return part(head, len(FILE))


def only_rest(head: bytes) -> bytes:
    return rest(head) if start_of(head) else b""


def part_without_total(head: bytes) -> bytes:
    if start_of(head) >= len(FILE):
        return answer(b"no such range", status="416 Range Not Satisfiable")
    return part(head, 70_000).replace(b"/%d\r\n" % len(FILE), b"/*\r\n", 1)


def cut(*headers: str) -> bytes:
    """The whole file, as its length says, and a third of it."""
    return answer(FILE, *headers)[:-200_000]


def always(said: bytes) -> Answering:
    return lambda _: said


ALL = always(answer(FILE))
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"
OTHER = answer(b"another file".ljust(len(FILE)))
PAGE = b"<!DOCTYPE html>\n<title>Sign in</title>\n"
SERVERS: dict[str, list[Answering]] = {  # one answer after the other; the last one again and again
    "parts, asked for or not": [lambda head: part(head, 70_000)],
    "parts of an unknown length": [part_without_total],
    "the rest with status 200": [
        always(cut(ETAG)),
        lambda head: rest(head).replace(b"206 Partial Content", b"200 OK", 1),
    ],
    "parts with an ETag": [lambda head: part(head, 70_000, ETAG)],
    "parts of what broke off": [always(cut(ETAG)), lambda head: part(head, 70_000)],
    "all, asked for the rest": [always(cut(ETAG)), ALL],
    "a refusal, asked for the rest": [always(cut(ETAG)), always(answer(b"", status="403 No")), ALL],
    "the rest from a replica with its own ETag": [
        always(cut(ETAG)),
        lambda head: part(head, len(FILE), 'ETag: "2"') if start_of(head) else b"",
    ],
    "the rest, with an ETag without quotes": [always(cut("ETag: 0a1b")), only_rest],
    "the rest, only if its last byte is named": [
        always(cut()),
        lambda head: only_rest(head) if b"-299999\r\n" in head else cut(),
    ],
    "a rate limit, asked for the rest": [
        always(cut()),
        always(answer(b"", "Retry-After: 0", status="403 Forbidden")),
        only_rest,
    ],
    "a wrong part, and then each response cut off": [
        always(cut().replace(FILE[:9], b"x" * 9)),
        lambda head: rest(head)[:20_000],
    ],
    "called a page, and not": [always(answer(FILE, "Content-Type: text/html"))],
    "a rest that does not fit": [always(cut(ETAG).replace(FILE[:9], b"x" * 9)), rest, ALL],
    "the end of it only": [always(cut()), ALL],
    "chunks": [always(CHUNKED + b"%x\r\n" % len(FILE) + FILE + b"\r\n0\r\n\r\n")],
    "no length": [always(b"HTTP/1.0 200 OK\r\n\r\n" + FILE)],
    "no length, and broken off": [always(b"HTTP/1.0 200 OK\r\n\r\n" + FILE[:99]), ALL],
    "transformed": [always(answer(FILE, status="203 Non-Authoritative Information"))],
    "packed": [always(answer(gzip.compress(FILE), "Content-Encoding: gzip"))],
    "called packed, and not": [always(answer(FILE, "Content-Encoding: gzip"))],
}


@pytest.mark.parametrize("server", SERVERS)
async def test_file_comes_in_any_way_that_http_allows(server: str, tmp_path: Path) -> None:
    turns = iter(SERVERS[server])

    def answering(head: bytes) -> bytes:
        return next(turns, SERVERS[server][-1])(head)

    async with serving(answering) as source:
        assert await fetched(tmp_path, f"{source.url}/file") == "staged"


@pytest.mark.parametrize(
    ("said", "why"),
    [
        (OTHER, "DigestMismatch: "),
        (OTHER.replace(b"Content-Length", b"X-Length"), "DigestMismatch: "),  # twice the same
        (
            answer(FILE, "Content-Encoding: br").replace(FILE[:9], b"x" * 9),
            "FetchFailed: .* sends it with Content-Encoding",
        ),
        (answer(gzip.compress(bytes(1 << 20)), "Content-Encoding: gzip"), "ArtifactTooLarge: "),
        (answer(PAGE), "FetchFailed: .* an HTML page"),
        (answer(gzip.compress(PAGE), "Content-Encoding: gzip"), "FetchFailed: .* an HTML page"),
        (OK + b"\r\n" + PAGE, "FetchFailed: .* an HTML page"),
        (answer(b'{"id": 1}'), "FetchFailed: .* a JSON document: .* application/octet-stream"),
        (answer(FILE[1:], "Content-Type: text/html"), r"DigestMismatch: .*299999 bytes, text/html"),
        (
            answer(b"", "Retry-After: 3600", status="429 Slow"),
            "FetchFailed: .*/file: 429 Slow, and the server asks to wait 3600 s",
        ),
        (cut(), "FetchFailed: .* 200000 bytes too early"),
        (answer(b"", "Location: /", status="302 Found"), "FetchFailed: .* redirected 11 times"),
    ],
)
async def test_what_is_not_the_file_is_called_by_its_name(
    said: bytes, why: str, tmp_path: Path
) -> None:
    async with serving(always(said)) as source:
        assert re.match(why, await fetched(tmp_path, f"{source.url}/file", most=len(FILE)))


TARGET = "/a%2Fb%3A%40%27+%20/x?path=a%2Fb&at=00%3A00&who=%27me%27+%40&sig=a/b+c=="


async def test_signed_url_is_asked_for_as_it_is_written_also_after_a_redirect(
    tmp_path: Path,
) -> None:
    locations = [TARGET.replace("/x?", "/y?"), "{url}" + TARGET.replace("/x?", "/z?")]
    wanted = [TARGET, *(location.removeprefix("{url}") for location in locations)]

    def redirecting(head: bytes) -> bytes:
        if not locations:
            return answer(FILE)
        where = locations.pop(0).format(url=source.url)
        return answer(b"", f"Location: {where}", status="302 Found")

    async with serving(redirecting) as source:
        assert await fetched(tmp_path, source.url + TARGET) == "staged"
    assert source.targets == wanted


async def test_password_is_for_its_own_server_and_for_no_message(tmp_path: Path) -> None:
    def refusing(_: bytes) -> bytes:
        return answer(b"", status="403 see http://you:secret@docs/?secret")

    async with serving(refusing) as other:
        to_other = answer(b"", f"Location: {other.url}/there?secret", status="302 Found")
        turns = iter([answer(b"", "Location: /here", status="302 Found"), to_other])
        async with serving(lambda _: next(turns)) as source:
            url = source.url.replace("//", "//me:secret@") + "/a b?secret"
            said = await fetched(tmp_path, url)
    where = f"{source.url}/a b (redirected to {other.url}/there)"
    assert said == f"FetchFailed: cannot fetch {where}: 403 see http://docs/"
    assert source.headers("Authorization") == ["Basic bWU6c2VjcmV0"] * 2
    assert other.headers("Authorization") == [""]


def endless(piece: bytes, first: bytes = b"") -> Iterable[bytes]:
    """100 MB: more than anybody takes."""
    return itertools.chain([first], itertools.repeat(piece, 100_000_000 // len(piece)))


@pytest.mark.parametrize(
    "said",
    [
        lambda: endless(b"HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\n" * 1000),
        lambda: endless(b"X-A: 1\r\n" * 1000, OK),
        lambda: endless(b"x" * 10_000, OK),
        lambda: endless(b"1;" + b"x" * 4000 + b"\r\nx\r\n", CHUNKED),
        lambda: endless(b"x" * 10_000, CHUNKED + b"1;"),
        lambda: endless(b"X-A: 1\r\n" * 1000, CHUNKED + b"0\r\n"),
        lambda: endless(b"x" * 10_000, OK + b"\r\n"),
    ],
    ids=["1xx", "headers", "a header", "extensions", "an extension", "trailers", "the file"],
)
async def test_what_a_hostile_server_sends_has_a_bound(
    said: Callable[[], Iterable[bytes]], tmp_path: Path
) -> None:
    async with serving(lambda _: said()) as source:
        assert await fetched(tmp_path, source.url, most=len(FILE)) != "staged"
    assert source.sent < 40 << 20, "four tries, and what the kernel buffers"


@pytest.mark.parametrize("url", ["http://releases.example.com:81/a%2Fb?c", "http://h.example/"])
async def test_proxy_is_asked_for_the_whole_url(url: str, tmp_path: Path) -> None:
    async with serving(always(answer(FILE))) as proxy:
        named = proxy.url.replace("//", "//me:secret@")
        assert await fetched(tmp_path, url, Outbound(Proxies(http=named))) == "staged"
    assert proxy.targets == [url]
    assert proxy.headers("Proxy-Authorization") == ["Basic bWU6c2VjcmV0"]


@pytest.mark.parametrize(("status", "often"), [("407 Who are you?", 1), ("503 Later", 4)])
async def test_proxy_that_refuses_is_named(status: str, often: int, tmp_path: Path) -> None:
    async with serving(always(answer(b"", status=status))) as proxy:
        outbound = Outbound(Proxies(https=proxy.url))
        said = await fetched(tmp_path, "https://releases.example.com/x", outbound)
    assert said.endswith(f"the proxy {proxy.url.removeprefix('http://')} answered {status}")
    assert proxy.targets == ["releases.example.com:443"] * often


async def test_https_goes_through_a_proxy_as_it_is(tmp_path: Path) -> None:
    """It sees a host and a port, and the certificate is the server's own."""
    file, pem, asked = tmp_path / "file", tmp_path / "server.pem", []
    file.write_bytes(FILE)
    pem.write_bytes(server_pem())

    async def tunnel(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = await reader.readuntil(b"\r\n\r\n")
        asked.append(head.split(b" ")[1].decode())
        there, to_there = await asyncio.open_connection("127.0.0.1", urlsplit(url).port)
        writer.write(b"HTTP/1.1 200 Connection established\r\n\r\n")
        await asyncio.gather(copied(reader, to_there), copied(there, writer))

    # Loopback is asked without a proxy; this name leads to nowhere without one.
    pem_text = pem.read_text()
    trusted = pem_text[pem_text.index("-----BEGIN CERTIFICATE") :]
    with served_by_tls(file, pem) as url:
        proxy = await asyncio.start_server(tunnel, "127.0.0.1", 0)
        async with proxy:
            port = proxy.sockets[0].getsockname()[1]
            outbound = Outbound(Proxies(https=f"127.0.0.1:{port}"), trusted)
            said = await fetched(tmp_path, f"https://{SERVER_NAME}/v2", outbound)
    assert said == "staged"
    assert asked == [f"{SERVER_NAME}:443"]


async def copied(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        while data := await reader.read(1 << 16):
            writer.write(data)
            await writer.drain()
    writer.close()
