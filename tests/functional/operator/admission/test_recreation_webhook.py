"""A workload that is created again gets the annotation rolled-for of the pods that it adopts."""

import pytest

from hotupgrade_api.resource import ANNOTATION_ROLLED, LABEL_NAME
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.admission.webhook import RECREATE_PATH
from tests.functional.operator.webhook_client import values, webhook

LABELS = {"app": "web", LABEL_NAME: "web"}
KEPT = {"team": "a", ANNOTATION_ROLLED: "last"}


def workload(kind, **notes):
    template = {"metadata": {"labels": LABELS, "annotations": {"team": "a", **notes}}, "spec": {}}
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": template}
    return {"kind": kind, "metadata": {"name": "web"}, "spec": spec}


def pod(name, token="last", labels=None, owner=None):
    notes = {ANNOTATION_ROLLED: token} if token else {}
    made = {"name": name, "labels": LABELS | (labels or {}), "annotations": notes}
    if owner:
        kind, name = owner
        found = {"apiVersion": "apps/v1", "kind": kind, "name": name, "controller": True}
        made["ownerReferences"] = [found | {"uid": "o"}]
    return {"metadata": made}


async def annotations(made, *pods, has_api_server=True):
    """Of the pod template; None if the webhook changes nothing."""
    async with webhook() as asked:
        for each in pods:
            await asked.server.put(kind_of("pods"), "default", each)
        if not has_api_server:
            await asked.server.stop()
        response = await asked.review(made, RECREATE_PATH)
    if "patch" not in response:
        return None
    ((path, template),) = values(response).items()
    assert (path, template["metadata"]["labels"]) == ("/spec/template", LABELS)
    return template["metadata"]["annotations"]


@pytest.mark.parametrize(
    ("kind", "pods"),
    [
        ("StatefulSet", [pod("web-10"), pod("web-9", "below-the-partition")]),
        ("DaemonSet", [pod("web-x")]),
        ("Deployment", [pod("x", "last", {"pod-template-hash": "a"}, ("ReplicaSet", "web-a"))]),
    ],
)
async def test_workload_gets_the_token_of_its_pods(kind, pods):
    assert await annotations(workload(kind), *pods) == KEPT


@pytest.mark.parametrize(
    "pods",
    [
        [],
        [pod("web-0", "earlier"), pod("web-1", token="")],
        [pod("web-0", labels={"app": "other"})],
        [pod("web-0", labels={LABEL_NAME: "other"})],
        [pod("db-0", owner=("StatefulSet", "db"))],
    ],
)
async def test_workload_stays_as_it_is_if_it_adopts_no_such_pod(pods):
    assert await annotations(workload("StatefulSet"), *pods) is None


async def test_daemon_set_counts_its_templates_on_from_those_of_its_pods():
    async with webhook() as asked:
        for name, generation in (("web-x", "7"), ("web-y", "2")):
            made = pod(name, "", {"pod-template-generation": generation})
            await asked.server.put(kind_of("pods"), "default", made)
        response = await asked.review(workload("DaemonSet"), RECREATE_PATH)
    counted = {"deprecated.daemonset.template.generation": "8"}
    assert values(response) == {"/metadata/annotations": counted}


async def test_token_of_the_manifest_stays():
    made = workload("StatefulSet", **{ANNOTATION_ROLLED: "saved"})
    assert await annotations(made, pod("web-0")) is None


async def test_workload_is_created_although_its_pods_cannot_be_listed():
    assert await annotations(workload("StatefulSet"), pod("web-0"), has_api_server=False) is None
