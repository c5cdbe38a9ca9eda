"""Asks the API server what the user may do.

https://kubernetes.io/docs/reference/access-authn-authz/authorization/#checking-api-access
"""

import msgspec
from kubernetes.aio import client

from hotupgrade_api.json_input import decode
from hotupgrade_kubectl.client.api_request import Forbidden, Refused, create
from hotupgrade_operator.for_plugin.objects import Resource

REVIEWS = Resource("authorization.k8s.io", "v1", "selfsubjectaccessreviews")


class _Status(msgspec.Struct):
    allowed: bool = False


class _Review(msgspec.Struct):
    status: _Status


async def may(api: client.ApiClient, verb: str, resource: Resource, **target: str) -> bool:
    """target: namespace, name and subresource. Raises CommandFailed."""
    what = f"ask for the right to {verb} {resource.plural}"
    wanted = {"verb": verb, "group": resource.group, "resource": resource.plural, **target}
    review = {
        "apiVersion": f"{REVIEWS.group}/{REVIEWS.version}",
        "kind": "SelfSubjectAccessReview",
        "spec": {"resourceAttributes": wanted},
    }
    try:
        return decode(await create(api, what, REVIEWS.path(), review), _Review).status.allowed
    except Forbidden:  # a cluster can withhold this right, too
        return False
    except msgspec.DecodeError as error:
        raise Refused(f"cannot {what}: cannot read the answer: {error}") from error
