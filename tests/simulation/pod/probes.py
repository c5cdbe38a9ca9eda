"""What the kubelet's probes and postStart hooks find, also through the launcher's gate."""

import asyncio
import json

from hotupgrade_api import clock
from hotupgrade_api import pod_layout as layout
from hotupgrade_api.twin import Part, Role
from tests.simulation.pod.launcher import gap_file
from tests.simulation.timing import Delay

HOOK_POLL_SECONDS = 0.25
PACE, APP_STARTED = "--pace=", "app-started"


async def passes(container, name, probe, is_ready):
    """is_ready: the kubelet's last result of a readiness probe."""
    words = probe.get("exec", {}).get("command", [])
    if pace := next((each.removeprefix(PACE) for each in words if each.startswith(PACE)), ""):
        return await _paced(container, probe, json.loads(pace), is_ready)
    return await _passes_once(container, name, probe)


async def _paced(container, probe, times, is_ready):
    """As the launcher's package `pace`, but each run waits for a whole period, or not at all."""
    sandbox = container.sandbox
    for _ in range(times["failureThreshold"] if is_ready else 1):
        for _ in range(times["periodSeconds"] * is_ready):
            if APP_STARTED in sandbox.memory:
                return False
            if (decided := _in_gap(sandbox, True)) is not None:
                return decided
            await asyncio.sleep(1)
        if not is_ready:
            sandbox.memory.discard(APP_STARTED)
        if await _passes_once(container, "readinessProbe", probe):
            return True
    return False


async def _passes_once(container, name, probe):
    """The ledger passes its liveness probe as soon as it listens."""
    sandbox, words = container.sandbox, probe.get("exec", {}).get("command", [])
    if probe.get("httpGet", {}).get("path") == layout.KUBELET_CALL_PATH:
        return True
    is_gated, of_readiness = "gate" in words, name == "readinessProbe"
    if is_gated and (decided := _in_gap(sandbox, of_readiness)) is not None:
        return decided
    if is_gated and words[-1] == "readiness":  # the gate alone
        return True
    own = next((each for each in words if each.startswith("--timeout=")), "")
    is_paced = any(each.startswith(PACE) for each in words)
    seconds = int(own.partition("=")[2]) if own and is_paced else probe["timeoutSeconds"]
    ledger = await sandbox.connect(seconds)
    if ledger and (ledger.is_ready or not of_readiness):
        return True
    return is_gated and bool(_in_gap(sandbox, of_readiness))


async def await_post_start(container):
    """In a pod with a twin, the hook waits after a crash until the app is ready again."""
    sandbox, hook = container.sandbox, container.spec.get("lifecycle", {}).get("postStart")
    if hook is None:
        return
    await sandbox.world.timing.wait(Delay.TOOL)
    if container.env.get(layout.ENV_ROLE) == Role.APP:
        await sandbox.hook_ends.wait()
    words, marker = hook["exec"]["command"], f"started-{container.spec['name']}"
    if "--ready" not in words or marker not in sandbox.memory:
        sandbox.memory.add(marker)
        return
    (limit,) = (int(each.partition("=")[2]) for each in words if each.startswith("--limit="))
    deadline, is_noted = clock.monotonic() + limit, False
    while container.runs and clock.monotonic() < deadline and not gap_file(sandbox):
        launcher = sandbox.launchers[Role(container.env[layout.ENV_ROLE])]
        if launcher.part is not Part.ALONE or any(each.is_ready for each in sandbox.serving()):
            return
        if not is_noted:
            sandbox.memory.add(APP_STARTED)
        elif APP_STARTED not in sandbox.memory:
            return
        is_noted = True
        await asyncio.sleep(HOOK_POLL_SECONDS)


def _in_gap(sandbox, of_readiness):
    """The gate's answer; None if the pod's own probe decides."""
    if (gap := gap_file(sandbox)) is None:
        return None
    if of_readiness:
        return clock.unix_seconds() < gap.ready_until
    launcher = sandbox.launchers[Role.APP]
    if gap.start_seconds is None or launcher is None:
        return True
    if new := launcher.active and launcher.active.new:
        due = max(new.started_at, gap.closed_until) + gap.start_seconds
        return new.ledger.listens or clock.unix_seconds() < due
    return None if any(each.weight for each in launcher.running()) else True
