"""The health of workloads that we ship for Argo CD."""

import pytest
import yaml

from hotupgrade_operator.objects.records.hold import Hold, HoldRecord, HoldState, metadata_patch
from tests.unit.deploy.argocd import ROOT, run

SCRIPTS = yaml.safe_load((ROOT / "deploy/argocd/workloads.yaml").read_text())["data"]
COUNTS = {  # of all pods, the updated ones, and the available ones
    "Deployment": ("replicas", "updatedReplicas", "availableReplicas"),
    "StatefulSet": ("replicas", "updatedReplicas", "readyReplicas"),
    "DaemonSet": ("desiredNumberScheduled", "updatedNumberScheduled", "numberAvailable"),
}
CONTAINERS = [{"name": "proxy", "image": "proxy:1"}, {"name": "web", "image": "web:2"}]


def held(state, image="web:2"):
    record = HoldRecord("web", image, good_image="web:1", rest="")
    return metadata_patch("web", Hold(state, record, failure=f"{image} was rolled back"))


def health(kind, counts=(2, 0, 2), metadata=None, status=None, **spec):
    counted = {name: count for name, count in zip(COUNTS[kind], counts, strict=True) if count}
    workload = {
        "kind": kind,
        "metadata": {"generation": 2, **(metadata or {})},
        "spec": {"replicas": 2, "template": {"spec": {"containers": CONTAINERS}}, **spec},
        "status": {"observedGeneration": 2, **counted, **(status or {})},
    }
    return run(SCRIPTS[f"resource.customizations.health.apps_{kind}"], workload).status


@pytest.mark.parametrize("kind", COUNTS)
def test_workload_is_healthy_when_its_rollout_is_complete(kind):
    assert health(kind, (2, 2, 2)) == "Healthy"
    assert health(kind, (2, 2, 2), {"generation": 3}) == "Progressing"
    assert {health(kind, each) for each in ((2, 0, 2), (2, 1, 2), (2, 2, 1))} == {"Progressing"}


def test_rules_of_each_kind_apply():
    timed_out = {"conditions": [{"reason": "ProgressDeadlineExceeded", "message": "late"}]}
    assert health("Deployment", status=timed_out) == "Degraded"
    assert health("Deployment", (3, 2, 3)) == "Progressing"
    assert health("Deployment", paused=True) == "Suspended"
    partitioned = {"rollingUpdate": {"partition": 1}}
    assert health("StatefulSet", (2, 1, 2), updateStrategy=partitioned) == "Healthy"
    for kind in ("StatefulSet", "DaemonSet"):
        assert health(kind, updateStrategy={"type": "OnDelete"}) == "Healthy"


@pytest.mark.parametrize("kind", COUNTS)
@pytest.mark.parametrize(
    ("state", "expected"),
    [
        (HoldState.NEW, "Progressing"),
        (HoldState.UPGRADING, "Progressing"),
        (HoldState.WAITING, "Progressing"),
        (HoldState.PAUSED, "Healthy"),
        (HoldState.FAILED, "Degraded"),
    ],
)
def test_held_workload_shows_the_state_of_its_hold(kind, state, expected):
    assert health(kind, metadata=held(state)) == expected


@pytest.mark.parametrize("kind", COUNTS)
def test_pause_that_no_operator_ends_does_not_hide_missing_pods(kind):
    found = {health(kind, (2, 0, available), held(HoldState.PAUSED)) for available in (0, 1)}
    assert found == {"Progressing"}


@pytest.mark.parametrize("kind", COUNTS)
@pytest.mark.parametrize("state", [HoldState.PAUSED, HoldState.FAILED])
@pytest.mark.parametrize("image", ["web:1.9", "web:2.1", "web:"])
def test_hold_says_nothing_about_an_image_that_came_without_the_operator(kind, state, image):
    assert health(kind, (2, 1, 2), held(state, image)) == "Progressing"
    assert health(kind, (2, 2, 2), held(state, image)) == "Healthy"
