"""An admission policy restricts which part of its webhook configuration the operator may change."""

import json
from typing import Any

import pytest

from tests.e2e.namespace import AS_OPERATOR, Namespace

CLIENT = "/webhooks/0/clientConfig"
ONLY_THE_BUNDLE = "may change only the caBundle"
REFUSED: dict[str, tuple[str, str, Any, str]] = {
    "another server": ("replace", CLIENT, {"url": "https://example.com/"}, ONLY_THE_BUNDLE),
    "another namespace": ("replace", f"{CLIENT}/service/namespace", "default", ONLY_THE_BUNDLE),
    "all objects": ("replace", "/webhooks/0/rules/0/resources", ["*"], ONLY_THE_BUNDLE),
    "all pods": ("replace", "/webhooks/1/objectSelector", {}, ONLY_THE_BUNDLE),
    "no pod without it": ("replace", "/webhooks/0/failurePolicy", "Fail", ONLY_THE_BUNDLE),
    "none": ("replace", "/webhooks", [], ONLY_THE_BUNDLE),
    "a label": ("add", "/metadata/labels/team", "x", "the metadata of its webhook"),
}


def patch(operator: Namespace, operation: str, path: str, value: Any) -> None:
    change = json.dumps([{"op": operation, "path": path, "value": value}])
    what = ("mutatingwebhookconfiguration", "hotupgrade", "--type=json", "--patch", change)
    operator.cluster.kubectl("patch", *what, "--dry-run=server", *AS_OPERATOR)


@pytest.mark.parametrize("what", REFUSED)
def test_operator_may_change_only_the_ca_bundle(what: str, operator: Namespace) -> None:
    operation, path, value, why = REFUSED[what]
    with pytest.raises(AssertionError, match=why):
        patch(operator, operation, path, value)


def test_operator_may_change_the_ca_bundle(operator: Namespace) -> None:
    name = ("get", "mutatingwebhookconfiguration", "hotupgrade", "--output=json")
    found = json.loads(operator.cluster.kubectl(*name))
    bundle = found["webhooks"][0]["clientConfig"]["caBundle"]
    patch(operator, "replace", f"{CLIENT}/caBundle", bundle)
    patch(operator, "remove", f"{CLIENT}/caBundle", None)
