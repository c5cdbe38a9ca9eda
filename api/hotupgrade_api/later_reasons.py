"""Pure: keeps an agent's status readable for an operator of an earlier release.

An operator cannot read a status with a failure reason that it does not know. So it names the later
reasons that it knows in its request, and the agent replaces the others with the nearest reason of
the first release: GET /v1/status?reasons=A,B

The same holds for the states that were added later, such as `returning`.
"""

from collections.abc import Collection

from msgspec.structs import replace

from hotupgrade_api.agent_messages import AgentStatus, FailureReason
from hotupgrade_api.launcher_status import LauncherStatus, TakenBack, UpgradeState, UpgradeStatus
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.twin import Launchers, Pairing, Part

PARAMETER = "reasons"
# Every reason that the first release does not know, and the nearest one that it does.
NEAREST = {
    FailureReason.RESOURCE_SHORTAGE: FailureReason.MEMORY_HEADROOM,
    FailureReason.OTHER_LIBRARIES: FailureReason.START_FAILED,
}
# The same for states and parts. A pod's state and a launcher's share the words of a stop.
NEAREST_STATE: dict[str, str] = {
    PodState.RETURNING: PodState.COMMITTING,
    PodState.STOPPING: PodState.STARTING,
    PodState.STOPPED: PodState.STARTING,
    Part.KEEPING: Part.TAKING,
}
QUERY = f"{PARAMETER}={','.join([*NEAREST, *NEAREST_STATE])}"
STATUS_PATH = f"/v1/status?{QUERY}"


def readable(status: AgentStatus, known: Collection[str]) -> AgentStatus:
    """known: the later reasons that the operator knows."""
    progress, launcher, both = status.progress, status.launcher, status.launchers
    if progress is not None and progress.reason is not None:
        reason = FailureReason(_known(progress.reason, known))
        progress = replace(progress, reason=reason)
    if progress is not None:
        progress = replace(progress, state=PodState(_known(progress.state, known)))
    if both is not None:
        both = Launchers(app=_of_pairing(both.app, known), twin=_of_pairing(both.twin, known))
    if launcher is not None:
        launcher = _of_launcher(launcher, known)
    return replace(status, progress=progress, launcher=launcher, launchers=both)


def _of_launcher(launcher: LauncherStatus, known: Collection[str]) -> LauncherStatus:
    def read(upgrade: UpgradeStatus) -> UpgradeStatus:
        upgrade = replace(upgrade, state=UpgradeState(_known(upgrade.state, known)))
        if upgrade.reason is None:
            return upgrade
        return replace(upgrade, reason=TakenBack(_known(upgrade.reason, known)))

    last = launcher.upgrade and read(launcher.upgrade)
    beside, pairing = [read(each) for each in launcher.beside], _of_pairing(launcher.pairing, known)
    return replace(launcher, upgrade=last, beside=beside, pairing=pairing)


def _of_pairing(pairing: Pairing | None, known: Collection[str]) -> Pairing | None:
    return pairing and replace(pairing, part=Part(_known(pairing.part, known)))


def _known(reason: str, known: Collection[str]) -> str:
    later = {each.value: nearest.value for each, nearest in NEAREST.items()} | NEAREST_STATE
    return reason if reason in known else later.get(reason, reason)
