"""Writes the CustomResourceDefinition from the types: `python -m hotupgrade_api.crd FILE`."""

import sys
from pathlib import Path

import yaml

from hotupgrade_api import documented, resource
from hotupgrade_api.crd_rules import FORMS, KEPT, NAME_RULE, RULES, Rules, Schema
from hotupgrade_api.handoff import ADDRESS
from hotupgrade_api.resource import HotUpgradeSpec
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.structural_schema import structural

# Other programs import these names from here.
__all__ = [
    "ADDRESS", "COLUMNS", "FORMS", "HEAD", "HotUpgradeSpec", "HotUpgradeStatus", "KEEP", "KEPT",
    "NAME_RULE", "RULES", "Rules", "Schema", "TAIL", "WIDE", "definition", "render",
    "structural",
]  # fmt: skip

HEAD = """{{- /* written by `make crd` from api/hotupgrade_api; change the types */}}
{{- if .Values.crds.enabled }}
"""
KEEP = """  {{- if .Values.crds.keep }}
  annotations: {helm.sh/resource-policy: keep}
  {{- end }}
"""
TAIL = "{{- end }}\n"

COLUMNS = [
    ("Phase", "string", ".status.phase"),
    ("Step", "integer", ".status.currentStepIndex"),
    ("Weight", "integer", ".status.weights.update"),
    ("Desired", "integer", ".status.pods"),
    ("Updated", "integer", ".status.updatedPods"),
    ("Ready", "integer", ".status.readyPods"),
    ("Stable", "string", ".status.stableRevision"),
    ("Target", "string", ".status.updateRevision"),
    ("Version", "string", ".status.stableName"),
    ("Wanted", "string", ".status.wantedName"),
    ("Reason", "string", '.status.conditions[?(@.type=="Ready")].reason'),
    ("Remaining", "integer", ".status.remainingSeconds"),
    ("Age", "date", ".metadata.creationTimestamp"),
]
WIDE = ("Stable", "Target")  # digests, which only `kubectl get --output wide` shows


def _root(kind: type, rules: Rules) -> Schema:
    (schema,), definitions = documented.components([kind])
    return structural(schema, definitions, rules)


def definition() -> Schema:
    """The CustomResourceDefinition, ready for the API server."""
    version = {
        "name": resource.API_VERSION,
        "served": True,
        "storage": True,
        "subresources": {"status": {}},
        "additionalPrinterColumns": [
            {"name": name, "type": kind, "jsonPath": path}
            | ({"priority": 1} if name in WIDE else {})
            for name, kind, path in COLUMNS
        ],
        "schema": {
            "openAPIV3Schema": {
                "type": "object",
                "required": ["spec"],
                "x-kubernetes-validations": [NAME_RULE],
                "properties": {
                    "apiVersion": {"type": "string"},
                    "kind": {"type": "string"},
                    "metadata": {"type": "object"},
                    "spec": _root(HotUpgradeSpec, RULES),
                    # Without rules: only the operator writes the status, and the API server limits
                    # the estimated cost of all rules.
                    "status": _root(HotUpgradeStatus, {}),
                },
            }
        },
    }
    names = {
        "kind": resource.KIND,
        "listKind": f"{resource.KIND}List",
        "plural": resource.PLURAL,
        "singular": resource.KIND.lower(),
        "shortNames": [resource.SHORT_NAME],
        "categories": ["all"],
    }
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{resource.PLURAL}.{resource.GROUP}"},
        "spec": {
            "group": resource.GROUP,
            "names": names,
            "scope": "Namespaced",
            "versions": [version],
        },
    }


class _Plain(yaml.SafeDumper):
    """Without anchors, although the same rules appear in several places."""

    def ignore_aliases(self, data: object) -> bool:
        return True


def render() -> str:
    """The chart's template."""
    text = yaml.dump(definition(), Dumper=_Plain, sort_keys=False, width=1000)
    name = f"  name: {resource.PLURAL}.{resource.GROUP}\n"
    return HEAD + text.replace(name, name + KEEP, 1) + TAIL


if __name__ == "__main__":
    Path(sys.argv[1]).write_text(render())
