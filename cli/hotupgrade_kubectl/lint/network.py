"""Pure: finds the NetworkPolicies that would keep the operator from a workload's agents.

The user may not be allowed to read the operator's pods, so this assumes the chart's defaults.
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

import msgspec

from hotupgrade_api.pod_layout import AGENT_PORT
from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_kubectl.lint.document import Document
from hotupgrade_kubectl.lint.template import Object, without_nulls
from hotupgrade_operator.features.network_policies.connections import (
    Connection,
    Decisions,
    Endpoint,
    PodEndpoint,
)
from hotupgrade_operator.features.network_policies.types import (
    API_VERSION,
    KIND,
    Metadata,
    Policy,
    Spec,
)

NAMESPACE = "hotupgrade-system"
OPERATOR = PodEndpoint(
    NAMESPACE, {"app.kubernetes.io/name": "hotupgrade"}, {"kubernetes.io/metadata.name": NAMESPACE}
)


def blocking(
    policies: Iterable[Document], namespace: str, labels: Mapping[str, str], name: str
) -> list[str]:
    """Their names. labels: of the pod template. name: of the HotUpgrade. A manifest without a
    namespace may be in any."""
    read = []
    for each in policies:
        if each.namespace in ("", namespace) or not namespace:
            with suppress(msgspec.ValidationError):  # the API server would refuse it
                spec = msgspec.convert(without_nulls(each.value.get("spec") or {}), Spec)
                read.append(Policy(Metadata(namespace, each.name), spec))
    pod = PodEndpoint(namespace, {LABEL_NAME: name, **labels})
    connection = Connection(Endpoint(pod=OPERATOR), Endpoint(pod=pod), AGENT_PORT)
    return sorted({each.metadata.name for each in Decisions(read).decide(connection).selected_by})


def describe(names: Sequence[str]) -> str:
    return f"NetworkPolicy {', '.join(names)} keeps the operator from the agent's port {AGENT_PORT}"


def opening_policy(namespace: str, name: str) -> Object:
    """For the pods of the HotUpgrade with this name."""
    operator = {
        "namespaceSelector": {"matchLabels": OPERATOR.namespace_labels},
        "podSelector": {"matchLabels": OPERATOR.labels},
    }
    return {
        "apiVersion": API_VERSION,
        "kind": KIND,
        "metadata": {"name": f"hotupgrade-{name}", "namespace": namespace},
        "spec": {
            "podSelector": {"matchLabels": {LABEL_NAME: name}},
            "policyTypes": ["Ingress"],
            "ingress": [{"from": [operator], "ports": [{"protocol": "TCP", "port": AGENT_PORT}]}],
        },
    }
