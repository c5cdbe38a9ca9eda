"""The Prometheus client against a real server."""

import gzip
import itertools
import math
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime

import pytest

from hotupgrade_operator.clients.outbound.sender import MAX_BYTES, MAX_RECEIVED_BYTES, Sender
from hotupgrade_operator.features.analysis.prometheus import MAX_SERIES, Prometheus, QueryError
from hotupgrade_operator.runtime.allowed_requests import AllowedHosts
from tests.functional.launcher_process import free_port
from tests.functional.network.raw_server import OK, answer, serving
from tests.functional.operator.features.prometheus_server import (
    PrometheusServer,
    prometheus_server,
    success,
    vector,
)

AT = datetime(2026, 1, 1, tzinfo=UTC)
DEEP = b"[" * 500_000 + b"]" * 500_000  # more than the stack holds
SECRET = "what only that server knows"


@asynccontextmanager
async def both(allowed: str = "127.0.0.1") -> AsyncIterator[tuple[PrometheusServer, Sender]]:
    async with prometheus_server() as server:
        client = Sender(AllowedHosts.parse(allowed))
        try:
            yield server, client
        finally:
            await client.close()


async def test_query_has_the_given_time() -> None:
    async with both() as (server, client):
        server.body = vector("0.5")
        assert await Prometheus(client, server.address).query('sum(up{pod=~"a|b"})', AT) == (0.5,)
        assert await Prometheus(client, f"{server.address}/prefix/").query("up", AT) == (0.5,)
        assert server.asked[0] == {
            "query": 'sum(up{pod=~"a|b"})',
            "time": "1767225600.000",
            "timeout": "10s",
            "partial_response": "false",
        }


async def test_query_is_repeated_only_for_a_server_that_refuses_the_parameter_of_thanos() -> None:
    async with both() as (server, client):
        server.body, server.known = vector("0.5"), ("query", "time", "timeout")
        assert await Prometheus(client, server.address).query("up", AT) == (0.5,)
        server.status, server.body, server.known = 400, b'{"errorType": "bad_data"}', ()
        with pytest.raises(QueryError, match="cannot read the query"):
            await Prometheus(client, server.address).query("up{", AT)
        assert ["partial_response" in each for each in server.asked] == [True, False, True]


@pytest.mark.parametrize(
    ("body", "samples"),
    [
        (vector(), ()),
        (vector("1", "2.5"), (1.0, 2.5)),
        (vector("+Inf", "-Inf"), (math.inf, -math.inf)),
        (success("scalar", [0, "3"]), (3.0,)),
    ],
)
async def test_reads_vectors_and_scalars(body: bytes, samples: tuple[float, ...]) -> None:
    async with both() as (server, client):
        server.body = body
        assert await Prometheus(client, server.address).query("up", AT) == samples


async def test_nan_is_decoded() -> None:
    async with both() as (server, client):
        server.body = vector("NaN")
        (sample,) = await Prometheus(client, server.address).query("up", AT)
        assert math.isnan(sample)


@pytest.mark.parametrize(
    ("status", "body", "why"),
    [
        (
            400,
            b'{"status": "error", "errorType": "bad_data", "error": "%s"}',
            "status 400: the server cannot read the query",
        ),
        (400, b'{"status": "error", "errorType": "%s"}', "status 400: it is not a query result"),
        (503, b"%s", "status 503: it is not a query result"),
        (200, b"%s", "status 200: it is not a query result"),
        (200, b'{"status": "%s"}', "not a query result"),
        (302, b"", "status 302: redirects are not followed"),
        (200, success("matrix", [{"metric": {}, "values": []}]), "is matrix: must be a vector"),
        (200, success("string", [0, SECRET]), "is string: must be a vector"),
        (200, success(SECRET, []), "is of an unknown type: must be a vector"),
        (200, vector(SECRET), "samples are not numbers"),
        (200, success("vector", [{"metric": {}, "histogram": [0, {}]}]), "not numbers"),
        (200, success("scalar", {}), "not numbers"),
        (200, vector(*["1"] * (MAX_SERIES + 1)), f"{MAX_SERIES} at most, aggregate"),
        (200, b'{"status": "success", "x": ' + DEEP + b"}", "not a query result"),
        (200, success("vector", [])[:-4] + DEEP + b"}}", "not a query result"),
        (200, b" " * (MAX_BYTES + 1), f"more than {MAX_BYTES} bytes"),
    ],
)
async def test_error_does_not_quote_the_answer(status: int, body: bytes, why: str) -> None:
    async with both() as (server, client):
        server.status, server.body = status, body.replace(b"%s", SECRET.encode())
        server.headers = {"Location": "/prefix/api/v1/query"} if status == 302 else {}
        with pytest.raises(QueryError) as caught:
            await Prometheus(client, server.address).query("up", AT)
    assert why in str(caught.value)
    assert server.address in str(caught.value)
    assert SECRET not in str(caught.value)
    assert len(server.asked) == 1


@pytest.mark.parametrize(
    ("first", "piece"),
    [
        (b"", b"HTTP/1.1 103 Early Hints\r\n\r\n" * 1000),
        (OK + b"Transfer-Encoding: chunked\r\n\r\n1;", b"x" * 10_000),
    ],
    ids=["interim responses", "a chunk extension"],
)
async def test_answer_without_end_is_cut_off(first: bytes, piece: bytes) -> None:
    client = Sender(AllowedHosts.parse("127.0.0.1"))
    async with serving(lambda _: itertools.chain([first], itertools.repeat(piece))) as server:
        with pytest.raises(QueryError, match="cannot query"):
            await Prometheus(client, server.url).query("up", AT)
    await client.close()
    assert server.sent < 10 * MAX_RECEIVED_BYTES  # the kernel takes some, too


@pytest.mark.parametrize(
    "sent",
    [
        b"HTTP/1.1 100 Continue\r\n\r\n" * 20_000 + answer(vector("1")),
        OK + b"Transfer-Encoding: chunked\r\n\r\n" + b"1\r\n \r\n" * 20_000 + b"0\r\n\r\n",
    ],
    ids=["interim responses", "chunks"],
)
async def test_answer_in_thousands_of_parts_is_cut_off(sent: bytes) -> None:
    client = Sender(AllowedHosts.parse("127.0.0.1"))
    async with serving(lambda _: sent) as server:
        with pytest.raises(QueryError, match="cannot query"):
            await Prometheus(client, server.url).query("up", AT)
    await client.close()


async def test_compressed_answer_is_refused() -> None:
    async with both() as (server, client):
        server.headers, server.body = {"Content-Encoding": "gzip"}, gzip.compress(vector("1"))
        with pytest.raises(QueryError, match="not a query result"):
            await Prometheus(client, server.address).query("up", AT)


async def test_unreachable_server_is_an_error() -> None:
    async with both() as (_, client):
        with pytest.raises(QueryError, match=r"cannot query .*: Connection refused"):
            await Prometheus(client, f"http://127.0.0.1:{free_port()}").query("up", AT)


@pytest.mark.parametrize(
    ("allowed", "host"),
    [
        ("*", "127.0.0.1"),
        ("*", "localhost"),
        ("*", "127.1"),
        ("*", "2130706433"),
        ("", "localhost"),
    ],
)
async def test_refused_host_gets_no_connection(allowed: str, host: str) -> None:
    async with both(allowed) as (server, client):
        with pytest.raises(QueryError, match=r"loopback is refused|not among the hosts|InvalidUrl"):
            await Prometheus(client, f"http://{host}:{server.port}").query("up", AT)
        assert server.asked == []


async def test_host_that_the_setting_names_is_allowed() -> None:
    async with both("localhost") as (server, client):
        server.body = vector("1")
        assert await Prometheus(client, f"http://localhost:{server.port}").query("up", AT) == (1.0,)


async def test_partial_answer_is_an_error_and_a_note_is_none() -> None:
    async with both() as (server, client):
        prometheus, whole = Prometheus(client, server.address), vector("0")[:-1]
        server.body = whole + b', "infos": ["a"], "warnings": ["PromQL info: no counter"]}'
        assert await prometheus.query("up", AT) == (0,)
        for field in (b'"warnings": ["a store is down"]', b'"isPartial": true'):
            server.body = whole + b", " + field + b"}"
            with pytest.raises(QueryError, match="data may be missing"):
                await prometheus.query("up", AT)
