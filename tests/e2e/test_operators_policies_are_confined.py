"""An admission policy restricts the operator to its own NetworkPolicies."""

import json

import pytest

from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_operator.features.network_policies.own_policies import MANAGED_BY, MANAGER
from tests.e2e.cluster import Object
from tests.e2e.namespace import AS_OPERATOR, Namespace

USERS = "users"
OWNER = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "NetworkPolicy",
    "name": USERS,
    "uid": "00000000-0000-4000-8000-000000000000",
}
OWN_POLICY: Object = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "NetworkPolicy",
    "metadata": {
        "name": "hotupgrade-web-ingress-0",
        "labels": {MANAGED_BY: MANAGER, LABEL_NAME: "web"},
        "ownerReferences": [OWNER],
    },
    "spec": {"podSelector": {"matchLabels": {LABEL_NAME: "web"}}, "policyTypes": ["Ingress"]},
}
REFUSED_POLICIES: dict[str, tuple[str, Object, str]] = {
    "without the label": ("metadata", {"labels": {LABEL_NAME: "web"}}, "only its own"),
    "another name": ("metadata", {"name": "users-2"}, "only its own"),
    "without an owner": ("metadata", {"ownerReferences": []}, "must have one owner"),
    "for all pods": ("spec", {"podSelector": {}}, "one HotUpgrade"),
    "for pods of another HotUpgrade": (
        "spec",
        {"podSelector": {"matchLabels": {LABEL_NAME: "other"}}},
        "one HotUpgrade",
    ),
    "for both directions": ("spec", {"policyTypes": ["Ingress", "Egress"]}, "one policy type"),
}


@pytest.fixture(scope="module")
def users(operator: Namespace) -> Namespace:
    """A namespace with a user's NetworkPolicy."""
    name = "confined-policies"
    operator.cluster.create_namespace(name, {})
    namespace = Namespace(operator.cluster, name)
    namespace.apply({**OWN_POLICY, "metadata": {"name": USERS}})
    return namespace


@pytest.mark.parametrize("what", REFUSED_POLICIES)
def test_operator_may_not_create_other_policies(what: str, users: Namespace) -> None:
    part, change, why = REFUSED_POLICIES[what]
    with pytest.raises(AssertionError, match=why):
        make({**OWN_POLICY, part: {**OWN_POLICY[part], **change}}, users)


def test_operator_may_create_and_delete_its_policies(users: Namespace) -> None:
    """The operator deletes it, because there is no HotUpgrade with this name."""
    users_policy = users.cluster.get("networkpolicy", users.name, USERS)
    assert users_policy is not None
    # With a wrong UID, Kubernetes would delete the policy.
    owner = {**OWNER, "uid": users_policy["metadata"]["uid"]}
    metadata = {**OWN_POLICY["metadata"], "ownerReferences": [owner]}
    make({**OWN_POLICY, "metadata": metadata}, users)
    name = metadata["name"]
    users.until("it is deleted", lambda: not users.cluster.get("networkpolicy", users.name, name))


def test_operator_may_not_change_or_delete_policies_of_users(users: Namespace) -> None:
    with pytest.raises(AssertionError, match="may not change"):
        users.kubectl("label", "networkpolicy", USERS, "team=x", *AS_OPERATOR)
    with pytest.raises(AssertionError, match="only its own"):
        users.kubectl("delete", "networkpolicy", USERS, *AS_OPERATOR)


def make(policy: Object, namespace: Namespace) -> None:
    where = ("--namespace", namespace.name)
    namespace.cluster.kubectl(*where, "create", "-f", "-", *AS_OPERATOR, stdin=json.dumps(policy))
