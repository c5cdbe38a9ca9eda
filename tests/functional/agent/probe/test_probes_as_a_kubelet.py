"""Every answer that a kubelet takes for healthy the agent takes for healthy, and no other: both ask
the same server, the kubelet's part being played by the HTTP client that it is made with."""

import asyncio

import pytest

from hotupgrade_agent.probe.probe import probe
from hotupgrade_api.launcher_messages import ProcessGeneration, ProcessState, SocketStatus
from hotupgrade_api.resource import Health, HttpGet
from tests.functional.launcher_process import go_build

OK, CLOSED = b"HTTP/1.1 200 OK\r\n", b"HTTP/1.0 200 OK\r\n"
TWO = b"Content-Length: 2\r\n\r\nok"
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"
HEALTHY = {
    "a plain one": OK + TWO,
    "a long header": OK + b"Content-Security-Policy: " + b"x" * 500_000 + b"\r\n" + TWO,
    "many headers": OK + b"".join(b"X-%d: 1\r\n" % n for n in range(5000)) + TWO,
    "no reason phrase": b"HTTP/1.0 200\r\n\r\nok".replace(b"200", b"200 "),
    "no space after the status": b"HTTP/1.1 200\r\n" + TWO,
    "two spaces before the status": b"HTTP/1.1  200 OK\r\n" + TWO,
    "a reason in Latin-1": b"HTTP/1.1 200 Tr\xe8s bien\r\n" + TWO,
    "another version": b"HTTP/2.0 200 OK\r\n" + TWO,
    "lines that end by LF": b"HTTP/1.1 200 OK\nContent-Length: 2\n\nok",
    "a header that goes on": OK + b"X-A: 1\r\n  2\r\n" + TWO,
    "a space before the colon": OK + b"X-A : 1\r\n" + TWO,
    "bytes that are no text": OK + b"X-A: \xe9\xff\r\n" + TWO,
    "two equal lengths": OK + b"Content-Length: 2\r\n" + TWO,
    "gzip that it is not": OK + b"Content-Encoding: gzip\r\n" + TWO,
    "204 with a body": b"HTTP/1.1 204 No Content\r\n" + TWO,
    "204 with a chunked body": CHUNKED.replace(b"200", b"204") + b"2\r\nok\r\n0\r\n\r\n",
    "304 with a length": b"HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\n",
    "a body to the end": CLOSED + b"\r\nok",
    "a length that is too small": OK + b"Content-Length: 1\r\n\r\nok",
    "chunks": CHUNKED + b"2;a=b\r\nok\r\n00\r\nX-After: 1\r\n\r\n",
    "chunks and a length": CHUNKED[:-2] + b"Content-Length: 9\r\n\r\n2\r\nok\r\n0\r\n\r\n",
    "chunks of HTTP/1.0": CLOSED + b"Transfer-Encoding: chunked\r\n\r\nok",
    "interim responses": b"HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\n" * 20 + OK + TWO,
    "a long body that breaks off": OK + b"Content-Length: 99999\r\n\r\n" + b"x" * 20_000,
    "a redirect to nowhere": b"HTTP/1.1 302 Found\r\nContent-Length: 0\r\n\r\n",
    "a redirect elsewhere": b"HTTP/1.1 302 Found\r\nLocation: app://login/\r\n" + TWO,
    "a choice": b"HTTP/1.1 300 Multiple Choices\r\nLocation: /\r\n" + TWO,
}
ILL = {
    "nothing": b"",
    "another protocol": b"SSH-2.0-OpenSSH\r\n",
    "no status": b"HTTP/1.1\r\n\r\n",
    "a status of two digits": b"HTTP/1.1 20 OK\r\n" + TWO,
    "an error": b"HTTP/1.1 503 Service Unavailable\r\n" + TWO,
    "an upgrade": b"HTTP/1.1 101 Switching Protocols\r\n\r\n",
    "a head that breaks off": OK + b"X-A: 1\r\n",
    "a header without a colon": OK + b"X-A\r\n" + TWO,
    "a header without a name": OK + b": 1\r\n" + TWO,
    "a control character": OK + b"X-A: \x01\r\n" + TWO,
    "a first header that goes on": OK + b" X-A: 1\r\n" + TWO,
    "two lengths": OK + b"Content-Length: 1\r\n" + TWO,
    "a length that is no number": OK + b"Content-Length: +2\r\n\r\nok",
    "another transfer encoding": OK + b"Transfer-Encoding: gzip\r\n" + TWO,
    "a body that breaks off": OK + b"Content-Length: 3\r\n\r\nok",
    "chunks that break off": CHUNKED + b"2\r\nok\r\n",
    "a chunk that is too long": CHUNKED + b"1\r\nok\r\n0\r\n\r\n",
    "a chunk without a length": CHUNKED + b"x\r\nok\r\n0\r\n\r\n",
    "a redirect to a wrong port": b"HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:x/\r\n" + TWO,
    "a redirect to itself": b"HTTP/1.1 307 Temporary Redirect\r\nLocation: /\r\n" + TWO,
}


@pytest.mark.parametrize("what", [*HEALTHY, *ILL])
async def test_agent_and_kubelet_agree(what: str) -> None:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(HEALTHY.get(what) or ILL[what])
        writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    async with server:
        port = server.sockets[0].getsockname()[1]
        kubelet = await asyncio.create_subprocess_exec(
            go_build("tests/functional/kubelet_probe", "kubelet-probe"),
            f"http://127.0.0.1:{port}/",
            stdout=asyncio.subprocess.PIPE,
        )
        said, _ = await kubelet.communicate()
        listens = [SocketStatus(address=f"127.0.0.1:{port}")]
        process = ProcessGeneration(number=2, state=ProcessState.SERVING, sockets=listens)
        found = await probe(Health(http_get=HttpGet(port=port), timeout_seconds=10), process)
    assert (found.healthy, said == b"healthy\n") == (what in HEALTHY, what in HEALTHY), (
        found.problem
    )
