"""Defines the request to a webhook, and judges the new version by the answer.

In a condition, `status` is the answer's HTTP status, and `body` its JSON. The server is not
trusted, so no text of an answer gets into a message.
"""

from http import HTTPStatus

import msgspec

from hotupgrade_api.analysis import Metric
from hotupgrade_api.json_input import decode
from hotupgrade_api.wire import Wire
from hotupgrade_operator.features.analysis.cel import EvaluationError, Kind
from hotupgrade_operator.features.analysis.evaluation import (
    Evaluation,
    Outcome,
    conditions,
    outcome_of,
)

VARIABLES = {"status": Kind.NUMBER, "body": Kind.JSON}
# A condition may compare each value of the body with all others.
MAX_BODY_BYTES, MAX_VALUES = 64 << 10, 500
# These say nothing about the new version.
NO_VERDICT: dict[int, str] = {
    HTTPStatus.UNAUTHORIZED: "the credentials are missing or wrong",
    HTTPStatus.NOT_FOUND: "the server does not have this URL",
    HTTPStatus.METHOD_NOT_ALLOWED: "the server takes no POST",
    HTTPStatus.TOO_MANY_REQUESTS: "the server is busy",
    HTTPStatus.BAD_GATEWAY: "the server is not available",
    HTTPStatus.SERVICE_UNAVAILABLE: "the server is not available",
    HTTPStatus.GATEWAY_TIMEOUT: "the server is not available",
}


class WebhookPod(Wire, frozen=True, kw_only=True):
    name: str
    ip: str
    weight: int  # the version's share of the pod's new connections, in percent


class WebhookVersion(Wire, frozen=True, kw_only=True):
    revision: str
    version: str
    pods: list[WebhookPod]


class WebhookRequest(Wire, frozen=True, kw_only=True):
    id: str  # stays the same until an answer has been counted
    namespace: str
    name: str
    metric: str
    new: WebhookVersion
    stable: WebhookVersion
    metadata: dict[str, str]


def judge(metric: Metric, status: int, raw: bytes) -> Evaluation:
    value = f"status {status}"
    if status == HTTPStatus.ACCEPTED:
        return Evaluation(Outcome.PENDING, value, "the webhook has not decided yet")
    why = "redirects are not followed" if 300 <= status < 400 else NO_VERDICT.get(status)
    if why:
        return Evaluation(Outcome.ERROR, value, f"{value}: {why}")
    body, problem = _body(raw)
    try:
        outcome = outcome_of(metric, VARIABLES, {"status": float(status)} | body)
    except EvaluationError:  # its text may quote the body
        problem = problem or "a field of the body is missing, or has another type"
        return Evaluation(Outcome.ERROR, value, f"{value}: {problem}; {conditions(metric)}")
    if outcome is Outcome.GOOD:
        return Evaluation(outcome, value)
    return Evaluation(outcome, value, f"the webhook answered with {value}, {conditions(metric)}")


def _body(raw: bytes) -> tuple[dict[str, object], str]:
    """Returns the variable `body`, or why there is none. A condition on `status` needs none."""
    if len(raw) > MAX_BODY_BYTES:
        return {}, f"the body is too large: must have {MAX_BODY_BYTES} bytes at most"
    try:
        body = decode(raw.removeprefix(b"\xef\xbb\xbf"), object)
    except msgspec.DecodeError:
        return {}, "the body is not JSON"
    values = [body]
    for value in values:  # grows by the values within
        if isinstance(value, dict | list):
            values += value.values() if isinstance(value, dict) else value
    if len(values) > MAX_VALUES:
        return {}, f"the body is too large: must have {MAX_VALUES} values at most"
    return {"body": body}, ""
