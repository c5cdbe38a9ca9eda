"""The chart's admission policies: which exist, and how they are bound."""

import pytest

from tools.chart import NAMESPACE, Object, objects, one

pytestmark = pytest.mark.needs("Helm")


@pytest.fixture(scope="module")
def rendered() -> list[Object]:
    return objects()


@pytest.mark.parametrize(
    "resource",
    [
        "pods",
        "deployments",
        "networkpolicies",
        "mutatingwebhookconfigurations",
        "secrets",
        "horizontalpodautoscalers",
        "scaledobjects",
    ],
)
def test_what_the_operator_may_write_is_confined_by_a_policy_that_is_bound(
    resource: str, rendered: list[Object]
) -> None:
    policies = [o for o in rendered if o["kind"] == "ValidatingAdmissionPolicy"]
    confining = [
        found
        for found in policies
        if resource in found["spec"]["matchConstraints"]["resourceRules"][0]["resources"]
        # These are about the pods of others.
        and not found["metadata"]["name"].endswith(("-data", "-version", "-rejected"))
    ]
    assert confining
    account = one("ServiceAccount", rendered)["metadata"]["name"]
    bindings = [o["spec"] for o in rendered if o["kind"] == "ValidatingAdmissionPolicyBinding"]
    for policy in confining:
        condition, *more = policy["spec"]["matchConditions"]
        assert {each["name"] for each in more} <= {"not-a-dry-run-of-a-new-pod"}
        assert f"'system:serviceaccount:{NAMESPACE}:{account}'" in condition["expression"]
        assert policy["spec"]["failurePolicy"] == "Fail"
        name = policy["metadata"]["name"]
        (binding,) = (found for found in bindings if found["policyName"] == name)
        assert "Deny" in binding["validationActions"]


def test_what_an_author_delegates_is_checked_by_a_policy_that_is_bound(
    rendered: list[Object],
) -> None:
    found = {o["kind"]: o for o in rendered if o["metadata"]["name"] == "hotupgrade-authors"}
    policy = found["ValidatingAdmissionPolicy"]["spec"]
    (rule,) = policy["matchConstraints"]["resourceRules"]
    assert (rule["operations"], rule["resources"]) == (["CREATE", "UPDATE"], ["hotupgrades"])
    assert policy["failurePolicy"] == "Fail"
    binding = found["ValidatingAdmissionPolicyBinding"]["spec"]
    assert (binding["policyName"], binding["validationActions"][0]) == (
        "hotupgrade-authors",
        "Deny",
    )


def test_each_kind_that_policies_read_has_one_that_outlasts_an_uninstall() -> None:
    rendered = objects("images.all=true")
    kept = [
        o for o in rendered if "helm.sh/resource-policy" in o["metadata"].get("annotations", {})
    ]
    bound = {o["spec"]["policyName"] for o in kept if o["kind"].endswith("PolicyBinding")}

    def kinds(policies):
        read = (o["spec"]["paramKind"] for o in policies if "paramKind" in o.get("spec", {}))
        return {each["kind"] for each in read if not each["apiVersion"].startswith("hotupgrade.io")}

    assert kinds(o for o in kept if o["metadata"]["name"] in bound) == kinds(rendered) != set()
