"""A restored ReplicaSet with the data of a named version is labelled, and keeps just its pods."""

import pytest

from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.admission.restored_replica_set import LABEL_RESTORED
from hotupgrade_operator.admission.webhook import RESTORE_PATH
from hotupgrade_operator.objects.kube.ownership import TEMPLATE_HASH
from hotupgrade_operator.objects.records import data_version
from hotupgrade_operator.objects.replica_set_sizes import DESIRED_REPLICAS
from tests.functional.operator.webhook_client import values, webhook

LABELS = {LABEL_NAME: "web", TEMPLATE_HASH: "a"}
NOTES = {data_version.ANNOTATION: "{}", DESIRED_REPLICAS: "2"}
OWNER = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "b", "uid": "b", "controller": True}


async def answer(pods, labels=LABELS, has_api_server=True):
    """pods: what differs in the metadata of each."""
    made = {
        "metadata": {"name": "web-a", "labels": labels, "annotations": NOTES},
        "spec": {"replicas": 2, "selector": {"matchLabels": labels}},
    }
    async with webhook() as asked:
        for number, each in enumerate(pods):
            pod = {"metadata": {"name": f"web-{number}", "labels": labels, **each}}
            await asked.server.put(kind_of("pods"), "default", pod)
        if not has_api_server:
            await asked.server.stop()
        return await asked.review(made, RESTORE_PATH, allowed=has_api_server)


@pytest.mark.parametrize(
    ("pods", "size"),
    [
        ([], 0),
        ([{}], 1),
        ([{}, {"labels": LABELS | {TEMPLATE_HASH: "b"}}, {"ownerReferences": [OWNER]}], 1),
    ],
)
async def test_replica_set_gets_the_size_of_the_pods_that_it_adopts(pods, size):
    assert values(await answer(pods)) == {
        "/metadata/annotations": NOTES | {DESIRED_REPLICAS: str(size)},
        "/metadata/labels": LABELS | {LABEL_RESTORED: "true"},
        "/spec/replicas": size,
    }


@pytest.mark.parametrize(
    ("pods", "labels"), [([{}] * 2, LABELS), ([{}] * 3, LABELS), ([], {LABEL_NAME: "web"})]
)
async def test_replica_set_with_all_its_pods_or_of_no_deployment_keeps_its_size(pods, labels):
    found = await answer(pods, labels)
    assert values(found) == {"/metadata/labels": labels | {LABEL_RESTORED: "true"}}


async def test_replica_set_is_denied_if_its_pods_cannot_be_listed():
    found = await answer([{}], has_api_server=False)
    assert "cannot list its pods" in found["status"]["message"]
