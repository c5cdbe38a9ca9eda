"""What Velero does to an object of a backup before it creates it."""

import copy
import json
from contextlib import suppress
from pathlib import Path

import jsonpatch
import yaml

MODIFIERS = Path(__file__).parents[2] / "deploy/velero/resource-modifiers.yaml"
RESTORE_WEBHOOK = "restore.hotupgrade.io"  # Velero reports its error, and goes on
HAS_EPHEMERAL = "spec.ephemeralContainers: Forbidden: cannot be set on create"


def from_backup(saved):
    found = copy.deepcopy({key: value for key, value in saved.items() if key != "status"})
    kept = ("name", "labels", "annotations", "finalizers")
    found["metadata"] = {key: value for key, value in found["metadata"].items() if key in kept}
    for name in ("nodeName", "priority"):  # of a pod
        found.get("spec", {}).pop(name, None)
    return found


def modified(pod):
    """With the project's resource modifiers."""
    for rule in yaml.safe_load(MODIFIERS.read_text())["resourceModifierRules"]:
        with suppress(jsonpatch.JsonPatchTestFailed):
            pod = jsonpatch.apply_patch(pod, [_operation(**each) for each in rule["patches"]])
    return pod


def _operation(operation, value="", **paths):
    """Each value is a text. Velero reads it as JSON if it looks like that."""
    with suppress(ValueError):
        value = json.loads(value)
    return {"op": operation, "value": value, **paths}
