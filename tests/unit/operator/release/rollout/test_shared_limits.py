"""Two processes share the limits of memory and CPU: which releases go hot, and which roll."""

import msgspec
import pytest
from msgspec.structs import replace

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.handoff import Handoff, HandoffResources, Overlap
from hotupgrade_api.launcher_status import LauncherStatus, Mode, ProcessGeneration, ProcessState
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.strategy import Strategy, StrategyType
from hotupgrade_operator.objects.kube.pod_spec import Limits, PodSpec
from hotupgrade_operator.release.model.memory_headroom import headroom_of
from tests.worlds.world import GOOD, world

MIB = 1 << 20
HOT_ONLY = Strategy(type=StrategyType.HOT_ONLY)


def launcher(limit=0, used=0, resident=0, peak=0, cost=None):
    sizes = {"rss_bytes": resident * MIB, "peak_bytes": peak * MIB}
    one = ProcessGeneration(number=1, state=ProcessState.SERVING, start_cpu_seconds=cost, **sizes)
    memory = {"memory_bytes": used * MIB, "memory_limit_bytes": limit * MIB}
    return LauncherStatus(sequence=1, mode=Mode.TRANSPARENT, generations=[one], **memory)


def released(status, limits, **spec):
    w = world(GOOD, **spec)
    for pod in w.seen.pods:
        w.put(replace(pod, limits=limits, agent=replace(pod.agent, launcher=status)))
    w.reconcile()
    return w


@pytest.mark.parametrize(
    ("status", "rolls"),
    [
        pytest.param(launcher(400, 140, 140, 152), False, id="it just fits"),
        pytest.param(launcher(400, 140, 140, 153), True, id="no room for a larger one"),
        pytest.param(launcher(400, 140, 140, 229), True, id="peak and margin"),
        pytest.param(launcher(64, 18, 15, 20), False, id="a small service"),
        pytest.param(launcher(400, 140, 900, 910), False, id="workers share pages"),
        pytest.param(launcher(400, 140, 140), False, id="peak unknown"),
        pytest.param(launcher(400, 200), True, id="process unknown"),
        pytest.param(launcher(resident=200), True, id="cgroup unknown"),
        pytest.param(launcher(900, 200, 200, 200), True, id="the kubelet has yet to lower it"),
    ],
)
def test_release_rolls_at_once_if_two_processes_do_not_fit(status, rolls):
    w = released(status, Limits(memory_bytes=400 * MIB))
    assert (bool(w.rolls), bool(w.started)) == (rolls, not rolls)
    assert ("raise the limit" in w.message("Fallback")) == rolls


@pytest.mark.parametrize("size", [7, 60, 89, 90, 150, 243, 244, 5000])
def test_resize_asks_for_the_least_limit_that_leaves_the_new_process_the_written_one(size):
    room = headroom_of(launcher(size * 2, size, size, size))
    enlarged = replace(room, limit=room.needed_limit)
    assert enlarged.room >= room.limit > replace(room, limit=room.needed_limit - 2 * MIB).room


@pytest.mark.parametrize("kind", [StrategyType.HOT_IF_POSSIBLE, StrategyType.HOT_ONLY])
def test_no_pod_tries_again_after_the_kernel_has_killed_a_container(kind):
    w = released(launcher(), Limits(), strategy=Strategy(type=kind, max_concurrent=1))
    w.put(replace(w.find("web-0"), was_oom_killed=True))
    exited = FailureReason.PROCESS_EXITED
    w.progress(w.find("web-0"), PodState.FAILED, reason=exited, interrupted=True, flipped_at=0.0)
    w.reconcile()
    rolls = kind is not StrategyType.HOT_ONLY
    assert (len(w.started), bool(w.rolls)) == (1, rolls)
    assert bool(w.seen.status.rejected_revision) != rolls
    assert ("the kernel killed the container" in w.message("Fallback")) == rolls


@pytest.mark.parametrize(
    ("cost", "cpus", "spec", "level"),
    [
        (9, 0.5, {}, "Block"),
        (9, 3, {}, "Block"),
        (9, 3.1, {}, "Pass"),
        (1.9, 0.1, {}, "Pass"),
        (9, 0, {}, None),
        (None, 0.5, {}, "Warn"),
        (9, 0.5, {"strategy": HOT_ONLY}, "Warn"),
        (9, 0.5, {"handoff": Handoff(overlap=Overlap.ALLOW)}, None),
        (9, 0.5, {"handoff": Handoff(resources=HandoffResources.IGNORE)}, None),
    ],
)
def test_release_rolls_if_its_start_would_use_up_the_cpu_limit(cost, cpus, spec, level):
    w = released(launcher(cost=cost), Limits(cpus=cpus), **spec)
    assert {each.check: each.level for each in w.seen.status.preflight}.get("CpuHeadroom") == level
    rolls = level == "Block"
    assert (bool(w.rolls), bool(w.started)) == (rolls, not rolls)
    assert ("raise it above 3.0" in w.message("Fallback")) == rolls


@pytest.mark.parametrize(
    ("own", "of_pod", "limits"),
    [
        ({}, {}, Limits()),
        ({"cpu": "500m", "memory": "1Mi"}, {}, Limits(MIB, 0.5, 0)),
        ({}, {"cpu": "2"}, Limits(0, 2, 2)),
    ],
)
def test_limits_are_read_from_the_container_and_the_pod(own, of_pod, limits):
    app = {"name": "web", "resources": {"limits": own}}
    raw = {"containers": [app], "resources": {"limits": of_pod}}
    assert msgspec.convert(raw, PodSpec).limits("web") == limits


def resources(request, limit):
    amounts = {"requests": request, "limits": limit}
    return {"resources": {kind: {"memory": f"{n}Mi"} for kind, n in amounts.items() if n}}


@pytest.mark.parametrize("is_native", [False, True])
@pytest.mark.parametrize(
    ("of_pod", "own", "request_and_limit", "handoff", "rolls"),
    [
        (400, 0, (50, 0), Handoff(), True),
        (400, 0, (50, 100), Handoff(), True),
        (400, 0, (50, 50), Handoff(), False),
        (400, 300, (50, 0), Handoff(), True),
        (400, 300, (50, 101), Handoff(), True),
        (400, 300, (50, 100), Handoff(), False),
        (0, 300, (50, 0), Handoff(), False),
        (400, 0, (50, 0), Handoff(resources=HandoffResources.IGNORE), False),
    ],
)
def test_release_rolls_if_a_sidecar_can_take_the_room_in_the_limit_of_the_pod(
    of_pod, own, request_and_limit, handoff, rolls, is_native
):
    sidecar = {"name": "proxy", **resources(*request_and_limit)}
    inits = [{"name": "migrate"}, {"name": "hotupgrade-agent", "restartPolicy": "Always"}]
    containers = [{"name": "web", **resources(0, own)}, {"name": "web-twin"}]
    (inits if is_native else containers).append(sidecar | {"restartPolicy": "Always"})
    raw = {"containers": containers, "initContainers": inits, **resources(0, of_pod)}
    limits = msgspec.convert(raw, PodSpec).limits("web", "web-twin")
    w = released(launcher(300, 20, 20, 20), limits, handoff=handoff)
    assert (bool(w.rolls), bool(w.started)) == (rolls, not rolls)
    assert ("give each sidecar a memory limit" in w.message("Fallback")) == rolls
    assert (w.condition("Preflight") == ("False", "MemoryHeadroom")) == rolls


@pytest.mark.parametrize(("limit", "first"), [(400, 1), (4000, 4)])
def test_one_pod_starts_alone_first_if_the_room_is_thin(limit, first):
    early = msgspec.convert({"earlyStart": {}, "type": "HotOnly"}, Strategy)
    w = released(launcher(limit, 140, 140, 228), Limits(memory_bytes=limit * MIB), strategy=early)
    assert len(w.started) == first
    for _ in range(10):
        w.wait(1)
        w.reconcile()
    assert (len(w.started), w.rolls) == (4, [])
