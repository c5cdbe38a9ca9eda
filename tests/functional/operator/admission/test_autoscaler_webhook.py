"""An autoscaler that would misread injected pods is refused, with what to write instead."""

import pytest

from hotupgrade_api.artifact import Artifact, OciScope, OciSource, Source
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.admission.injection.inject import inject
from hotupgrade_operator.admission.webhook import AUTOSCALER_PATH
from hotupgrade_operator.objects.records import data_version
from tests.functional.operator.webhook_client import pod, put_hot_upgrade, webhook
from tests.worlds.admitted_pods import what
from tests.worlds.resource_autoscalers import after_edits, horizontal, metric, scaled, trigger

SMALL = pod(resources={"limits": {"cpu": "250m", "memory": "128Mi"}})
WHOLE = Artifact(source=Source(oci=OciSource(scope=OciScope.IMAGE)))
CPU = horizontal(metric("cpu", 70))
LARGE = pod(resources={"limits": {"cpu": "8", "memory": "128Mi"}})
NAMED = {data_version.ANNOTATION: data_version.encode(data_version.DataVersion("h", "w"))}
AUTOSCALERS = kind_of("horizontalpodautoscalers")


async def deploy(asked, running, updated=1, template=SMALL, annotations=None):
    await put_hot_upgrade(asked.server)
    counts = {"replicas": 1, "updatedReplicas": updated, "availableReplicas": 1}
    workload = {"metadata": {"name": "web", "annotations": annotations or {}}}
    workload["spec"] = {"replicas": 1, "template": template}
    workload["status"] = {"observedGeneration": 1, **counts}
    stored = await asked.server.put(kind_of("deployments"), "default", workload)
    if running:
        named = {**running, "metadata": {**running["metadata"], "name": "web-0"}}
        await asked.server.put(kind_of("pods"), "default", named)
    return {**stored, "kind": "Deployment"}


def edited(workload, template):
    return {**workload, "spec": {**workload["spec"], "template": template}}


def with_proxy(plain, cpu):
    """As another webhook adds it."""
    proxy = {"name": "istio-proxy", "image": "proxy"}
    proxy["resources"] = {"limits": {"cpu": cpu, "memory": "64Mi"}}
    return {**plain, "spec": {"containers": [*plain["spec"]["containers"], proxy]}}


@pytest.mark.parametrize("artifact", [None, WHOLE], ids=["agent", "twin"])
async def test_misled_autoscaler_is_refused_until_it_is_written_as_the_message_says(artifact):
    targets = (("cpu", 70), ("memory", 80), ("cpu", "15m"), ("memory", "100Mi"))
    async with webhook() as asked:
        await deploy(asked, inject(SMALL, what(artifact=artifact)))
        for target in targets:
            for autoscaler in (horizontal(metric(*target)), scaled(trigger(*target))):
                refused = await asked.review(autoscaler, AUTOSCALER_PATH, allowed=False)
                mended = after_edits(autoscaler, refused["status"]["message"])
                assert ("ontainer" in str(mended)) == (artifact is None)
                await asked.review(mended, AUTOSCALER_PATH)
                await asked.review(autoscaler, AUTOSCALER_PATH, allowed=False, oldObject=mended)


async def test_other_edits_and_other_workloads_pass():
    larger = {**CPU, "spec": {**CPU["spec"], "maxReplicas": 9}}
    async with webhook() as asked:
        await deploy(asked, inject(SMALL, what()))
        await asked.review(larger, AUTOSCALER_PATH, oldObject=CPU)
        await asked.review(horizontal(metric("cpu", 70), name="other"), AUTOSCALER_PATH)
        await asked.review(horizontal(metric("memory", "1Gi")), AUTOSCALER_PATH)
        await asked.review({**CPU, "spec": {"metrics": "cpu"}}, AUTOSCALER_PATH)


@pytest.mark.parametrize(("running", "updated"), [(SMALL, 1), (inject(SMALL, what()), 0)])
async def test_plain_pods_and_those_that_are_being_replaced_refuse_nothing(running, updated):
    async with webhook() as asked:
        await deploy(asked, running, updated)
        await asked.review(CPU, AUTOSCALER_PATH)


@pytest.mark.parametrize("running", [inject(LARGE, what()), None], ids=["rolling", "no pods"])
async def test_autoscaler_of_a_named_version_is_judged_by_the_pods_that_come(running):
    async with webhook() as asked:
        await deploy(asked, running, updated=0, annotations=NAMED)
        refused = await asked.review(CPU, AUTOSCALER_PATH, allowed=False)
        await asked.review(after_edits(CPU, refused["status"]["message"]), AUTOSCALER_PATH)


@pytest.mark.parametrize("running", [LARGE, with_proxy(LARGE, "100m")], ids=["alone", "proxy"])
async def test_resources_of_a_named_version_change_only_after_its_autoscaler(running):
    async with webhook() as asked:
        before = await deploy(asked, inject(running, what()), template=LARGE, annotations=NAMED)
        smaller = edited(before, SMALL)
        await asked.review(smaller, AUTOSCALER_PATH, oldObject=before)
        await asked.server.put(AUTOSCALERS, "default", CPU)
        refused = await asked.review(smaller, AUTOSCALER_PATH, allowed=False, oldObject=before)
        assert "may run too few pods" in refused["status"]["message"]
        mended = after_edits(CPU, refused["status"]["message"])
        await asked.review(mended, AUTOSCALER_PATH, oldObject=CPU)
        await asked.server.put(AUTOSCALERS, "default", mended)
        await asked.review(smaller, AUTOSCALER_PATH, oldObject=before)


@pytest.mark.parametrize(
    ("running", "template", "uid"),
    [(with_proxy(LARGE, "8"), LARGE, None), (SMALL, SMALL, None), (LARGE, LARGE, "guessed")],
    ids=["large sidecar", "misled already", "not from the API server"],
)
async def test_other_edits_of_a_named_versions_resources_pass(running, template, uid):
    async with webhook() as asked:
        before = await deploy(asked, inject(running, what()), template=template, annotations=NAMED)
        await asked.server.put(AUTOSCALERS, "default", CPU)
        after = edited(before, pod(resources={"limits": {"cpu": "300m", "memory": "256Mi"}}))
        after["metadata"] = before["metadata"] | {"uid": uid or before["metadata"]["uid"]}
        await asked.review(after, AUTOSCALER_PATH, oldObject=before)
