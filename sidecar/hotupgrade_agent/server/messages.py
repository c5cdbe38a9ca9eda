"""Reads commands and writes answers; refusals become an AgentError with its HTTP status."""

from http import HTTPStatus
from typing import TypeVar

import msgspec

from hotupgrade_agent.http.serve import Answer, Handler, Request
from hotupgrade_api.agent_messages import AgentError, AgentErrorCode
from hotupgrade_api.pod_layout import OPERATOR_COMMON_NAME

HTTP_STATUS = {
    AgentErrorCode.INVALID: HTTPStatus.BAD_REQUEST,
    AgentErrorCode.WRONG_TARGET: HTTPStatus.CONFLICT,
    AgentErrorCode.BUSY: HTTPStatus.CONFLICT,
    AgentErrorCode.CONFLICT: HTTPStatus.CONFLICT,
    AgentErrorCode.UNAVAILABLE: HTTPStatus.SERVICE_UNAVAILABLE,
}
T = TypeVar("T")


class Refused(Exception):
    """The request gets an AgentError as its answer."""

    def __init__(self, code: AgentErrorCode, message: str) -> None:
        super().__init__(message)
        self.code = code


async def read(request: Request, kind: type[T]) -> T:
    """The command in the request's body. Raises Refused."""
    try:
        return msgspec.json.decode(await request.body or b"", type=kind)
    except msgspec.DecodeError as error:
        raise Refused(AgentErrorCode.INVALID, f"cannot read the command: {error}") from error


def answer(value: object, status: HTTPStatus = HTTPStatus.OK) -> Answer:
    return Answer(status, msgspec.json.encode(value), "application/json")


def for_operator(handler: Handler) -> Handler:
    """The CA signs only the operator's certificates; the name tells what each is for."""

    async def handle(request: Request) -> Answer:
        subject = request.certificate.get("subject", ())
        names = [value for part in subject for key, value in part if key == "commonName"]
        if names != [OPERATOR_COMMON_NAME]:
            why = f"forbidden for {names}: must be the operator"
            return Answer(HTTPStatus.FORBIDDEN, why.encode())
        try:
            return await handler(request)
        except Refused as error:
            return answer(AgentError(code=error.code, message=str(error)), HTTP_STATUS[error.code])

    return handle
