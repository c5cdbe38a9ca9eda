"""The kubelet never starts an ephemeral container again whose start its restart has interrupted."""

import msgspec
import pytest

from hotupgrade_api.artifact import OciSource
from hotupgrade_api.image_copy import copy_name
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.clients.kinds.ephemeral_containers import EphemeralContainers
from hotupgrade_operator.objects.pod import Pod
from hotupgrade_operator.objects.records.image_container import PREFIX, reader_name
from hotupgrade_operator.release.delivery.hot.image_check import check_name
from tests.functional.operator.operator_parts import embedded_api
from tests.worlds.image_world import digest, from_image, image_world

ENDED = {"finishedAt": "2026-01-01T00:00:00Z"}
CANCELED = {"exitCode": 128, "reason": "StartError", "message": "shim task: context canceled"}
INTERRUPTED = [{"terminated": ENDED | CANCELED}, {"waiting": {}}]
PASSED = {"terminated": ENDED}
COPY = f"{PREFIX}{copy_name(OciSource(ref=f'web@{digest(2)}', path='/app'))}-1"


async def after_tries(name, *states):
    """The pod. A container is added for each state, which the kubelet then reports."""
    async with embedded_api() as (server, api):
        raw = await server.put(kind_of("pods"), "default", {"metadata": {"name": "a"}, "spec": {}})
        statuses = []
        for state in states:
            pod = msgspec.convert(raw, Pod)
            assert not pod.image_containers, "the plan would not add another"
            await EphemeralContainers(api).add(pod, {"name": name})
            raw = server.get("pods", "default", "a")
            added = raw["spec"]["ephemeralContainers"][len(statuses)]["name"]
            assert len(added) <= 63
            statuses.append({"name": added, "imageID": f"web@{digest(2)}", "state": state})
            raw = {**raw, "status": {"ephemeralContainerStatuses": statuses}}
        return msgspec.convert(raw, Pod)


@pytest.mark.parametrize("state", INTERRUPTED)
@pytest.mark.parametrize(
    "name", [COPY, check_name("web:2", "first"), reader_name("image-1800000000") + "a" * 16]
)
async def test_container_is_added_again_until_it_runs(name, state):
    (found,) = (await after_tries(name, state, state, PASSED)).image_containers
    assert (found.name, found.passed) == (name, True)


@pytest.mark.parametrize("state", INTERRUPTED)
async def test_third_interruption_is_a_problem(state):
    (found,) = (await after_tries(COPY, state, state, state)).image_containers
    assert found.abandoned
    assert found.problem


@pytest.mark.parametrize("state", INTERRUPTED)
async def test_named_version_arrives_although_its_check_was_interrupted(state):
    w = image_world(from_image(), pods=1)
    w.reconcile()
    name = w.added[-1].name
    for states in ([state], [state, PASSED]):
        found = (await after_tries(name, *states)).image_containers
        w.put(msgspec.structs.replace(w.find("web-0"), image_containers=found))
        w.reconcile()
        assert w.condition("Stalled")[0] == "False"
    assert [each.name for each in w.added[:2]] == [name, name]
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")
