"""Sends queries to Prometheus, or to a server with the same HTTP API (Thanos, Mimir, Google's).

A user sets the address, so messages contain no text of an answer.

https://prometheus.io/docs/prometheus/latest/querying/api/
"""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from urllib.parse import urlencode

import msgspec

from hotupgrade_api.json_input import decode, decode_or
from hotupgrade_operator.clients.outbound.sender import (
    ANONYMOUS,
    SECONDS,
    Access,
    Sender,
    SendError,
)

FORM = "application/x-www-form-urlencoded"
# Unless this parameter is false, Thanos leaves out the data of a store that is down. Google's
# managed service refuses each parameter that it does not know, and names it.
PARTIAL = b"partial_response"
NOTE = "PromQL info:"  # harmless; servers without the field `infos` send it as a warning
MAX_SERIES = 50
MAX_POINTS = 100  # of a range; more than any query asks for
# By the API's errorType. The error text of the answer is not used: an untrusted server wrote it.
ERRORS = {
    "bad_data": "the server cannot read the query",
    "execution": "the server cannot evaluate the query",
    "timeout": "the query took too long",
    "canceled": "the server canceled the query",
    "unavailable": "the server is not ready",
}
REFUSALS = {
    401: "the credentials are missing or wrong, or the server needs the header X-Scope-OrgID",
    403: "the credentials do not allow queries",
}


class QueryError(Exception):
    """The query has no result; the message says why."""


class _Data(msgspec.Struct, rename="camel"):
    result_type: str
    result: msgspec.Raw


class _Answer(msgspec.Struct, rename="camel"):
    status: str = ""
    data: _Data | None = None
    error_type: str = ""
    warnings: list[str] | None = None
    is_partial: bool = False  # of VictoriaMetrics


class _Series(msgspec.Struct):
    value: tuple[float, str]


class _Range(msgspec.Struct):
    values: list[tuple[float, str]]


@dataclass(frozen=True)
class Prometheus:
    """One server. Its methods raise QueryError."""

    sender: Sender
    address: str
    access: Access = ANONYMOUS

    async def query(self, text: str, at: datetime) -> tuple[float, ...]:
        """Returns the sample of each series at that time, including NaN."""
        return await self._ask("query", {"query": text, "time": _time(at)}, _values)

    async def query_range(
        self, text: str, start: datetime, end: datetime, step: timedelta
    ) -> tuple[float, ...]:
        """Returns the samples of one series, including NaN."""
        if start > end:
            return ()
        times = {"start": _time(start), "end": _time(end), "step": f"{step.total_seconds():.3f}"}
        return await self._ask("query_range", {"query": text, **times}, _range_values)

    async def _ask(
        self, path: str, form: dict[str, str], read: Callable[[_Data], tuple[float, ...]]
    ) -> tuple[float, ...]:
        url = f"{self.address.rstrip('/')}/api/v1/{path}"
        body = urlencode(form | {"timeout": f"{SECONDS:.0f}s"}).encode()
        try:
            reply = await self.sender.post(url, b"%s&%s=false" % (body, PARTIAL), FORM, self.access)
            if reply.status == 400 and PARTIAL in reply.body:
                reply = await self.sender.post(url, body, FORM, self.access)
        except SendError as error:
            raise QueryError(f"cannot query {self.address}: {error}") from error
        cannot = f"cannot read the answer of {self.address}"
        try:
            return read(_data(reply.status, reply.body))
        except QueryError as error:
            raise QueryError(f"{cannot}: {error}") from error
        except (msgspec.DecodeError, ValueError) as error:
            raise QueryError(f"{cannot}: the samples are not numbers") from error


def _time(at: datetime) -> str:
    return f"{at.timestamp():.3f}"


def _data(status: int, raw: bytes) -> _Data:
    if 300 <= status < 400:
        raise QueryError(f"status {status}: redirects are not followed")
    answer = decode_or(raw, _Answer, _Answer())
    if status != 200 or answer.status != "success" or answer.data is None:
        why = REFUSALS.get(status) or ERRORS.get(answer.error_type, "it is not a query result")
        raise QueryError(f"status {status}: {why}")
    if answer.is_partial or any(not each.startswith(NOTE) for each in answer.warnings or ()):
        raise QueryError("the server warns that data may be missing: run the query to see why")
    return answer.data


def _values(data: _Data) -> tuple[float, ...]:
    if data.result_type == "scalar":
        return (float(decode(data.result, tuple[float, str])[1]),)
    if data.result_type != "vector":
        known = data.result_type in ("matrix", "string")
        kind = data.result_type if known else "of an unknown type"
        raise QueryError(f"the result is {kind}: must be a vector or a scalar")
    series = decode(data.result, list[_Series])
    if len(series) > MAX_SERIES:
        raise QueryError(f"{len(series)} series: must be {MAX_SERIES} at most, aggregate them")
    return tuple(float(one.value[1]) for one in series)


def _range_values(data: _Data) -> tuple[float, ...]:
    series = decode(data.result, list[_Range])
    if len(series) > 1:
        raise QueryError(f"{len(series)} series: must be one for a rank test, aggregate them")
    return tuple(float(text) for one in series for _, text in one.values[:MAX_POINTS])
