"""The requests and answers of an admission webhook: admission.k8s.io/v1 AdmissionReview."""

import base64
from typing import Annotated, Any

import msgspec
from aiohttp import web

from hotupgrade_api.json_input import decode
from hotupgrade_api.plain_text import plain

MAX_WARNING_CHARACTERS = 250

Object = dict[str, Any]
Name = Annotated[str, msgspec.Meta(max_length=253)]  # the longest that Kubernetes has


class Request(msgspec.Struct, rename="camel"):
    """old_object: None if the object is created."""

    uid: Name
    namespace: Name
    object: Object
    old_object: Object | None = None


class _Review(msgspec.Struct):
    request: Request


async def read_request(incoming: web.Request, shape: type) -> Request:
    """shape: what the object has if an API server sent it. Raises HTTPBadRequest."""
    try:
        request = decode(await incoming.read(), _Review).request
        msgspec.convert(request.object, shape)
        return request
    except msgspec.DecodeError as error:
        raise web.HTTPBadRequest(text=f"cannot read the AdmissionReview: {error}") from error


def allowed(request: Request, operations: list[Object], warning: str = "") -> web.Response:
    """operations: the JSON patch for the object."""
    response: Object = {"uid": request.uid, "allowed": True}
    if operations:
        raw = msgspec.json.encode(operations)
        response |= {"patchType": "JSONPatch", "patch": base64.b64encode(raw).decode()}
    if warning:
        response["warnings"] = [plain(f"hotupgrade: {warning}")[:MAX_WARNING_CHARACTERS]]
    answer = {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview"}
    body = msgspec.json.encode({**answer, "response": response})
    return web.Response(body=body, content_type="application/json")
