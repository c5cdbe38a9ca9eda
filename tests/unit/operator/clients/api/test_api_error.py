"""Whatever fails in a call to the API server is an ApiError with a message of one line."""

import aiohttp
import msgspec
import pytest
from kubernetes.aio import client

from hotupgrade_operator.clients.api.call import (
    MAX_MESSAGE_CHARACTERS,
    ApiError,
    api_errors,
    refusal,
)

STATUS = b'{"kind": "Status", "message": "pods \\"web\\" is forbidden:\\nno", "code": 403}'


def test_refusal_has_the_servers_message_and_its_status() -> None:
    error = refusal(403, STATUS, {})
    assert str(error) == r'403 pods "web" is forbidden:\nno'
    assert (error.forbidden, error.not_found, error.conflict) == (True, False, False)


def test_long_refusal_does_not_end_within_a_password() -> None:
    words = f"{'x' * (MAX_MESSAGE_CHARACTERS - 20)} http://me:secret@h/x"
    assert "secret" not in str(refusal(422, words, {}))


@pytest.mark.parametrize(
    ("headers", "seconds"),
    [({"Retry-After": "5"}, 5.0), ({"Retry-After": "Fri, 31 Dec"}, 0.0), ({}, 0.0), (None, 0.0)],
)
def test_retry_after_is_in_seconds(headers: dict[str, str] | None, seconds: float) -> None:
    assert refusal(429, b"<html>", headers).retry_after_seconds == seconds


@pytest.mark.parametrize(
    ("cause", "status", "message"),
    [
        (client.ApiException(status=409, reason="Conflict"), 409, "409 Conflict"),
        (aiohttp.ServerDisconnectedError(), 0, "Server disconnected"),
        (ConnectionResetError(), 0, "ConnectionResetError"),
        (TimeoutError(), 0, "the API server did not respond in time"),
        (msgspec.DecodeError("truncated"), 0, "cannot read the API server's answer: truncated"),
        (ApiError("the first one"), 0, "the first one"),
    ],
)
def test_every_failure_of_a_call_is_an_api_error(
    cause: Exception, status: int, message: str
) -> None:
    with pytest.raises(ApiError) as caught, api_errors():
        raise cause
    assert (caught.value.status, str(caught.value)) == (status, message)


def test_a_bug_is_no_api_error() -> None:
    with pytest.raises(KeyError), api_errors():
        raise KeyError("name")
