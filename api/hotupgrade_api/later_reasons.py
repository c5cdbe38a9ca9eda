"""Pure: keeps an agent's status readable for an operator of an earlier release.

An operator cannot read a status with a failure reason that it does not know. So it names the later
reasons that it knows in its request, and the agent replaces the others with the nearest reason of
the first release: GET /v1/status?reasons=A,B

The same holds for the state `returning`, which other operators get as `committing`.
"""

from collections.abc import Collection

from msgspec.structs import replace

from hotupgrade_api.agent_messages import AgentStatus, FailureReason, PodState
from hotupgrade_api.launcher_messages import LauncherStatus, TakenBack, UpgradeStatus

PARAMETER = "reasons"
# Every reason that the first release does not know, and the nearest one that it does.
NEAREST = {
    FailureReason.RESOURCE_SHORTAGE: FailureReason.MEMORY_HEADROOM,
    FailureReason.OTHER_LIBRARIES: FailureReason.START_FAILED,
}
QUERY = f"{PARAMETER}={','.join([*NEAREST, PodState.RETURNING])}"
STATUS_PATH = f"/v1/status?{QUERY}"


def readable(status: AgentStatus, known: Collection[str]) -> AgentStatus:
    """known: the later reasons that the operator knows."""
    progress, launcher = status.progress, status.launcher
    if progress is not None and progress.reason is not None:
        reason = FailureReason(_known(progress.reason, known))
        progress = replace(progress, reason=reason)
    if progress and progress.state is PodState.RETURNING and progress.state not in known:
        progress = replace(progress, state=PodState.COMMITTING)
    if launcher is not None:
        launcher = _of_launcher(launcher, known)
    return replace(status, progress=progress, launcher=launcher)


def _of_launcher(launcher: LauncherStatus, known: Collection[str]) -> LauncherStatus:
    def read(upgrade: UpgradeStatus) -> UpgradeStatus:
        if upgrade.reason is None:
            return upgrade
        return replace(upgrade, reason=TakenBack(_known(upgrade.reason, known)))

    last = launcher.upgrade and read(launcher.upgrade)
    return replace(launcher, upgrade=last, beside=[read(each) for each in launcher.beside])


def _known(reason: str, known: Collection[str]) -> str:
    later = {each.value: nearest.value for each, nearest in NEAREST.items()}
    return reason if reason in known else later.get(reason, reason)
