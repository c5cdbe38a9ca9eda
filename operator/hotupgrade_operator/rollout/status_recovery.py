"""Completes the status with what only the pods know.

The status may be lost, or the HotUpgrade may have been deleted and created again while its pods run
a revision that the old one brought.
"""

from collections import Counter
from datetime import datetime

import msgspec

from hotupgrade_api.command_order import attempt_of
from hotupgrade_api.resource import IMAGE_REVISION
from hotupgrade_api.resource_status import HistoryEntry, HotUpgradeStatus
from hotupgrade_operator.kube.timestamps import format_time
from hotupgrade_operator.model import history
from hotupgrade_operator.model.observation import Observation
from hotupgrade_operator.model.revisions import STABLE, Target, last_accepted
from hotupgrade_operator.model.standings import find_standings
from hotupgrade_operator.rollout.stability import is_stable


def recover_attempt(seen: Observation, status: HotUpgradeStatus) -> HotUpgradeStatus:
    """Counts on from the last attempt that an agent knows: agents refuse older commands."""
    commands = {pod.agent.progress.id for pod in seen.pods if pod.agent and pod.agent.progress}
    attempt = max((attempt_of(command, seen.uid) or 0 for command in commands), default=0)
    return status if attempt <= status.attempt else msgspec.structs.replace(status, attempt=attempt)


def recover_stable_revision(
    seen: Observation, status: HotUpgradeStatus, target: Target, now: datetime
) -> HotUpgradeStatus:
    """What more than half of the pods run is stable, where the status has no stable revision.

    Only its ID is known. Each pod can roll back to it from its own store, but no other pod starts
    with a revision only because an agent reports it.
    """
    agents = [pod.agent for pod in seen.pods if pod.agent and not pod.terminating]
    if status.stable_revision != IMAGE_REVISION or not agents:
        return status
    committed = Counter(agent.committed_revision for agent in agents)
    revision, count = committed.most_common(1)[0]
    known = {IMAGE_REVISION, target.revision, *(entry.revision for entry in status.history)}
    if revision in known or 2 * count <= len(agents):
        return status
    version = next((agent.version for agent in agents if agent.revision == revision), "")
    found = HistoryEntry(revision=revision, version=version, result=STABLE, time=format_time(now))
    return msgspec.structs.replace(
        status,
        stable_revision=revision,
        stable_version=version,
        history=[found, *status.history],
    )


def complete_previous_upgrade(
    seen: Observation, status: HotUpgradeStatus, target: Target, now: datetime
) -> HotUpgradeStatus:
    """The spec may change at the moment when the last pod gets the revision before: that one is
    stable now."""
    previous = last_accepted(status)
    if previous.revision in (target.revision, status.stable_revision, status.rejected_revision):
        return status
    if not is_stable(status, find_standings(seen, status, previous)):
        return status
    limit = seen.spec.revision_history_limit
    return history.became_stable(status, previous, format_time(now), limit)
