"""What released commits accepted and stored works with this chart and this operator.

`make test-releases` runs the released programs themselves.
"""

import json

import pytest

from tests.contract.releases import LATEST, RELEASED
from tests.e2e.release import NAME, helm
from tools.chart import CHART

each_release = pytest.mark.parametrize("folder", RELEASED, ids=lambda folder: folder.name)


def manifest(stored):
    fields = {key: stored[key] for key in ("apiVersion", "kind", "spec")}
    return {**fields, "metadata": {"name": "web"}}


@each_release
def test_released_specs_are_accepted(folder, operator):
    files = sorted(folder.rglob("HotUpgrade.json"))
    assert files
    for file in files:
        wanted = manifest(json.loads(file.read_text()))
        assert operator.cluster.refusal("default", wanted) == "", file


def test_released_values_are_accepted(operator):
    values = (f"--values={LATEST / 'values.yaml'}", "--set=image.registry=localhost")
    done = helm("upgrade", NAME, str(CHART), *values, "--dry-run=server")
    assert done.returncode == 0, done.stderr


@each_release
def test_operator_goes_on_from_a_released_status(folder, namespace):
    """Without the workload, it has no reason to change the history or the stable version."""
    stored = json.loads((folder / "documents/HotUpgrade.json").read_text())
    status, wanted = stored["status"], manifest(stored)
    namespace.apply(wanted)
    namespace.until_condition("web", "Ready", "WorkloadNotFound")
    change = json.dumps([{"op": "replace", "path": "/status", "value": status}])
    options = ("--subresource=status", "--type=json", "--output=json", "--patch", change)
    written = json.loads(namespace.kubectl("patch", "hotupgrade/web", *options))
    assert written["status"] == status

    wanted["spec"]["progressDeadlineSeconds"] = 1000
    namespace.apply(wanted)
    namespace.until_condition("web", "Ready", "WorkloadNotFound")
    after = namespace.get("hotupgrade", "web")["status"]
    for field in ("stableRevision", "rejectedRevision", "history"):
        assert after[field] == status[field], field
