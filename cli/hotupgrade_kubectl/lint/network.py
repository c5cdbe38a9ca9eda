"""Pure: finds the NetworkPolicies that would keep the operator from a workload's agents."""

from collections.abc import Iterable, Mapping, Sequence

from hotupgrade_api.pod_layout import AGENT_PORT
from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_kubectl.lint.document import Document
from hotupgrade_operator.for_plugin.features import blocking_policies


def blocking(
    policies: Iterable[Document], namespace: str, labels: Mapping[str, str], name: str
) -> list[str]:
    """Their names. labels: of the pod template. name: of the HotUpgrade. A manifest without a
    namespace may be in any."""
    near = (each for each in policies if each.namespace in ("", namespace) or not namespace)
    specs = [(each.name, each.value.get("spec") or {}) for each in near]
    return blocking_policies(specs, namespace, {LABEL_NAME: name, **labels})


def describe(names: Sequence[str]) -> str:
    return f"NetworkPolicy {', '.join(names)} keeps the operator from the agent's port {AGENT_PORT}"
