"""The operator's own Secret, and changes of it that the chart's policy refuses."""

from tools.chart import NAMESPACE, Object

NAME = "hotupgrade-ca"
OWN: Object = {
    "apiVersion": "v1",
    "kind": "Secret",
    "metadata": {"name": NAME, "namespace": NAMESPACE},
    "type": "Opaque",
    "data": {},
}
GONE = {"apiVersion": "v1", "kind": "ConfigMap", "name": "gone", "uid": "0-0"}
ACCOUNT = {"kubernetes.io/service-account.name": "default"}
# What differs from its own, and what the policy says.
REFUSED: dict[str, tuple[Object, str]] = {
    "another name": ({"metadata": {"name": "other"}}, "only its own Secret"),
    "a token of an account, which never ends": (
        {"metadata": {"annotations": ACCOUNT}, "type": "kubernetes.io/service-account-token"},
        "the type Opaque",
    ),
    "one that the garbage collector deletes": (
        {"metadata": {"ownerReferences": [GONE]}},
        "must not have owners",
    ),
    "one that cannot be deleted": (
        {"metadata": {"finalizers": ["example.com/x"]}},
        "must not have owners",
    ),
    "one that cannot be renewed": ({"immutable": True}, "must not have owners"),
}


def changed(change: Object) -> Object:
    return {**OWN, **change, "metadata": {**OWN["metadata"], **change.get("metadata", {})}}
