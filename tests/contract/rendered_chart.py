"""The operator's pod and the admission policies, as the chart renders them."""

from typing import Any

from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_operator.runtime.settings import PREFIX
from tests.admission import Policy, Request
from tools.chart import NAMESPACE, Object, objects, one


def operator_pod(rendered: list[Object]) -> Object:
    spec: Object = one("Deployment", rendered)["spec"]["template"]["spec"]
    return spec


def environment(rendered: list[Object]) -> dict[str, Any]:
    (container,) = operator_pod(rendered)["containers"]
    return {e["name"].removeprefix(PREFIX): e.get("value") for e in container["env"]}


OPERATOR = f"system:serviceaccount:{NAMESPACE}:hotupgrade-operator"
HOT = {LABEL_NAME: "web"}


def policy(name: str) -> Policy:
    kind = "ValidatingAdmissionPolicy"
    rendered = objects("images.enabled=true,images.follow=true")
    found = [o for o in rendered if o["kind"] == kind and o["metadata"]["name"].endswith(name)]
    return Policy(found[0])


def refusals(policy: Policy, new: Object, old: Object | None = None) -> list[str]:
    return policy.refusals(Request(OPERATOR, "default", new, old))
