"""Decides which changes of an agent's status need a reconcile.

A change that is missed delays a release. A change that is reported needlessly costs a plan for all
pods.
"""

from msgspec.structs import replace

from hotupgrade_api.agent_messages import AgentStatus, FailureReason
from hotupgrade_api.network_policy import NetworkPolicyMode
from hotupgrade_api.pod_state import FINAL, PodState
from hotupgrade_api.twin import Part
from hotupgrade_operator.release.model.image_source import image_source
from hotupgrade_operator.release.model.memory_headroom import headroom_of
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.room import start_costs
from hotupgrade_operator.release.pods.second_process import (
    identity_signs,
    keeps_connections,
    reports_two_processes,
)

# A plan decides the same in each of these states, so a change between them needs no reconcile.
TRANSIENT_STATES = (
    PodState.STAGED,
    PodState.STARTING,
    PodState.PROBING,
    PodState.FLIPPING,
    PodState.COMMITTING,
)


def is_idle(status: AgentStatus) -> bool:
    """Returns whether the agent's status changes only by a command, or with its pod."""
    twin = status.launchers.twin if status.launchers else None
    twin_is_busy = twin is not None and twin.part is not Part.IDLE
    is_busy = twin_is_busy or any(not each.has_ended for each in status.checks)
    is_busy = is_busy or bool(status.progress and status.progress.turn)
    return _launcher_runs(status) and not reports_two_processes(status) and not is_busy


def is_watchable(status: AgentStatus) -> bool:
    """Returns whether a watch would report the agent's next change. A watch reports only the
    changes of an upgrade."""
    progress = status.recovery or status.progress
    upgrading = progress is not None and (progress.state not in FINAL or bool(progress.turn))
    return upgrading and _launcher_runs(status)


def acts_on_fetches(wanted: Wanted) -> bool:
    """Returns whether the operator must act while a pod fetches: add a container with the image, or
    open a network path."""
    artifacts = (wanted.spec.artifact, *(entry.artifact for entry in wanted.seen.memory.history))
    opens = wanted.spec.network_policy.mode is NetworkPolicyMode.MANAGE
    return opens or any(image_source(each) is not None for each in artifacts)


def skipped_states(status: AgentStatus, *, reports_fetch: bool) -> tuple[PodState, ...]:
    """Returns the states that a watch need not report after this status. With `reports_fetch`, the
    watch has to report the end of a fetch."""
    last = status.progress
    is_reported = last and (last.stop_first or (reports_fetch and last.state is PodState.FETCHING))
    return () if is_reported else TRANSIENT_STATES


def is_failed(status: AgentStatus) -> bool:
    """Returns whether the agent's last upgrade has failed."""
    return status.progress is not None and status.progress.state is PodState.FAILED


def is_waiting(status: AgentStatus) -> bool:
    """Returns whether the pod waits for a retry or for memory."""
    room = headroom_of(status.launcher)
    return is_failed(status) or (room is not None and room.is_tight)


def has_failed(before: AgentStatus, now: AgentStatus) -> bool:
    """Returns whether the upgrade has failed meanwhile, and not at the operator's request."""
    requested = now.progress is not None and now.progress.reason is FailureReason.REQUESTED
    return is_failed(now) and not requested and before.progress != now.progress


def has_changed(before: AgentStatus, now: AgentStatus) -> bool:
    """Compares two statuses, but not what changes all the time, such as the bytes in use."""
    if before.progress != now.progress:  # the usual case, and the quicker comparison
        return True
    return _comparable_fields(before) != _comparable_fields(now)


def _launcher_runs(status: AgentStatus) -> bool:
    return status.launcher is not None and not status.launcher.stopping


def _comparable_fields(status: AgentStatus) -> tuple[object, ...]:
    rest = replace(status, token="", sequence=0, clock=0.0, launcher=None, store_room_bytes=None)
    room = headroom_of(status.launcher)
    limits = room and (room.is_insufficient, room.is_tight), start_costs(status.launcher)
    peers = status.launcher and (
        keeps_connections(status.launcher),
        *identity_signs(status.launcher),
    )
    is_locked = bool(status.launcher and status.launcher.locked_file)
    return is_idle(status), is_watchable(status), rest, limits, peers, is_locked
