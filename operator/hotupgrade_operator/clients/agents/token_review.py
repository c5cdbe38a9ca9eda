"""Asks the API server which pod a service account token belongs to."""

import msgspec
from kubernetes.aio import client

from hotupgrade_api.agent_messages import AUDIENCE
from hotupgrade_operator.clients.api.call import decode_answer
from hotupgrade_operator.clients.api.object_client import ObjectClient
from hotupgrade_operator.objects.kube.resource import Resource

TOKEN_REVIEWS = Resource("authentication.k8s.io", "v1", "tokenreviews")
POD_UID_CLAIM = "authentication.kubernetes.io/pod-uid"


class _Extra(msgspec.Struct):
    uids: tuple[str, ...] = msgspec.field(default=(), name=POD_UID_CLAIM)


class _User(msgspec.Struct):
    extra: _Extra = msgspec.field(default_factory=_Extra)


class _Status(msgspec.Struct):
    authenticated: bool = False
    audiences: tuple[str, ...] = ()
    user: _User = msgspec.field(default_factory=_User)


class _TokenReview(msgspec.Struct):
    """authentication.k8s.io/v1."""

    status: _Status = msgspec.field(default_factory=_Status)


class TokenReviews:
    def __init__(self, api: client.ApiClient) -> None:
        self._reviews = ObjectClient(api, TOKEN_REVIEWS)

    async def pod_uid(self, token: str) -> str:
        """The UID of the pod that the token is bound to; empty if the token is not valid for us."""
        body = {
            "apiVersion": "authentication.k8s.io/v1",
            "kind": "TokenReview",
            "spec": {"token": token, "audiences": [AUDIENCE]},
        }
        status = (await decode_answer(await self._reviews.create("", body), _TokenReview)).status
        if not status.authenticated or AUDIENCE not in status.audiences:
            return ""
        return next(iter(status.user.extra.uids), "")
