"""Who is of the workload that a HotUpgrade names: its label may be on other pods, too."""

import msgspec
import pytest

from hotupgrade_api.resource import LABEL_REVISION
from hotupgrade_api.spec import WorkloadRef
from hotupgrade_kubectl.objects.pod import Pod
from hotupgrade_operator.objects.kube.ownership import (
    Owner,
    other_workload,
    owns,
    replica_set_to_look_up,
)

HASH = "5d4f8c7b9d"


def ref(kind: str = "Deployment", api_version: str = "apps/v1") -> WorkloadRef:
    return WorkloadRef(api_version=api_version, kind=kind, name="web")


def made_by(kind: str, name: str, api_version: str = "apps/v1") -> tuple[Owner, ...]:
    return (Owner("v1", "ConfigMap", "a"), Owner(api_version, kind, name, controller=True))


@pytest.mark.parametrize(
    ("wanted", "owners"),
    [
        (ref(), made_by("ReplicaSet", f"web-{HASH}")),
        (ref("ReplicaSet"), made_by("ReplicaSet", "web")),
        (ref("StatefulSet"), made_by("StatefulSet", "web")),
        (ref("DaemonSet"), made_by("DaemonSet", "web")),
        (ref(), ()),  # by hand, or taken out of its ReplicaSet for a closer look
        (ref("Rollout", "argoproj.io/v1alpha1"), made_by("ReplicaSet", f"web-{HASH}")),
        (ref("CloneSet", "apps.kruise.io/v1alpha1"), made_by("CloneSet", "web")),
    ],
)
def test_pod_of_the_workload_is_known(wanted: WorkloadRef, owners: tuple[Owner, ...]) -> None:
    assert other_workload(owners, HASH, wanted) == ""


@pytest.mark.parametrize(
    ("wanted", "owners"),
    [
        (ref(), made_by("ReplicaSet", f"web-worker-{HASH}")),
        (ref(), made_by("ReplicaSet", f"worker-{HASH}")),
        (ref(), made_by("Job", "web", "batch/v1")),
        (ref("StatefulSet"), made_by("ReplicaSet", f"web-{HASH}")),
        (ref("StatefulSet"), made_by("StatefulSet", "web", "apps.kruise.io/v1beta1")),
    ],
)
def test_pod_of_another_one_is_named_by_its_maker(
    wanted: WorkloadRef, owners: tuple[Owner, ...]
) -> None:
    assert other_workload(owners, HASH, wanted) == f"{owners[1].kind} {owners[1].name}"


@pytest.mark.parametrize("template_hash", [HASH, ""], ids=["renamed Deployment", "made by hand"])
def test_pod_of_an_adopted_replica_set_is_the_deployments(template_hash: str) -> None:
    name = f"shop-{HASH}"
    owners = made_by("ReplicaSet", name)
    assert replica_set_to_look_up(owners, template_hash, ref()) == name
    assert owns(ref(), made_by("Deployment", "web"))
    assert other_workload(owners, template_hash, ref(), {name}) == ""
    assert not owns(ref(), made_by("Deployment", "shop"))
    assert other_workload(owners, template_hash, ref(), set()) == f"ReplicaSet {name}"


@pytest.mark.parametrize(
    ("wanted", "owners"),
    [
        (ref(), made_by("ReplicaSet", f"web-{HASH}")),
        (ref(), made_by("Job", "web", "batch/v1")),
        (ref("StatefulSet"), made_by("ReplicaSet", "web")),
        (ref(), ()),
    ],
)
def test_nobody_is_asked_whose_a_pod_is_where_its_maker_tells(
    wanted: WorkloadRef, owners: tuple[Owner, ...]
) -> None:
    assert replica_set_to_look_up(owners, HASH, wanted) == ""


@pytest.mark.parametrize("published", [True, False])
def test_plugin_goes_by_the_revision_that_the_operator_published(published: bool) -> None:
    labels = {"pod-template-hash": HASH, **({LABEL_REVISION: "image"} if published else {})}
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "shop-1", "controller": True}
    meta = {"name": "shop-1-a", "labels": labels, "ownerReferences": [owner]}
    assert msgspec.convert({"metadata": meta}, Pod).is_of(ref()) is published
