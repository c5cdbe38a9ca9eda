"""Whether a pod's nodeSelector and required node affinity select a node.

https://kubernetes.io/docs/concepts/scheduling-eviction/assign-pod-node/
"""

from collections.abc import Mapping
from typing import Any

import msgspec

from hotupgrade_operator.kube.label_selector import LabelSelector, Requirement

Object = dict[str, Any]


class Node(msgspec.Struct, frozen=True):
    """Its metadata."""

    name: str
    labels: dict[str, str] = {}


def selects(pod_spec: Object, node: Node) -> bool:
    if not LabelSelector(pod_spec.get("nodeSelector") or {}).matches(node.labels):
        return False
    terms = _terms(pod_spec)
    return not terms or any(_term_matches(term, node) for term in terms)


def node_name(pod_spec: Object) -> str:
    """Of a DaemonSet's pod. Until that is scheduled, only its affinity names the node."""
    fields = (each for term in _terms(pod_spec) for each in term.get("matchFields") or [])
    return str(pod_spec.get("nodeName") or next((each["values"][0] for each in fields), ""))


def _terms(pod_spec: Object) -> list[Object]:
    affinity = (pod_spec.get("affinity") or {}).get("nodeAffinity") or {}
    required = affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}
    return required.get("nodeSelectorTerms") or []


def _term_matches(term: Object, node: Node) -> bool:
    """An empty term matches no node."""
    parts = {"matchExpressions": node.labels, "matchFields": {"metadata.name": node.name}}
    found = [_matches(each, parts[part]) for part in parts for each in term.get(part) or []]
    return bool(found) and all(found)


def _matches(requirement: Object, values: Mapping[str, str]) -> bool:
    if requirement["operator"] not in ("Gt", "Lt"):
        return msgspec.convert(requirement, Requirement).matches(values)
    try:
        value, bound = int(values.get(requirement["key"], "")), int(requirement["values"][0])
    except ValueError:
        return False
    return value > bound if requirement["operator"] == "Gt" else value < bound
