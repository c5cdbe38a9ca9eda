"""Starts the upgrade of one pod, and tries it again after a pause."""

from datetime import datetime

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.model.actions import StartUpgrade
from hotupgrade_operator.model.image_process import awaits_stop_signal
from hotupgrade_operator.model.revisions import Target
from hotupgrade_operator.model.standing import Standing
from hotupgrade_operator.model.standings import attempt, stable_target
from hotupgrade_operator.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.rollout.configuration import configuration

FIRST_PAUSE_SECONDS, MOST_PAUSE_SECONDS = 10.0, 300.0
STARTABLE = (Standing.WAITING, Standing.FAILED)


def start(
    wanted: Wanted, status: HotUpgradeStatus, pod: AssessedPod, target: Target, hold: bool
) -> StartUpgrade:
    this = attempt(wanted.seen, status, target)
    given = configuration(wanted, status, pod, target)
    return StartUpgrade(pod, this.command_id(this.tries_of(pod)), target, hold, given)


def may_start(
    wanted: Wanted,
    status: HotUpgradeStatus,
    pod: AssessedPod,
    standing: Standing,
    target: Target,
    now: datetime,
) -> bool:
    """A pod tries again, after longer and longer pauses, if its launcher lacked resources, or if it
    failed to get the stable revision. Any other failure rejects the revision."""
    if standing not in STARTABLE or awaits_stop_signal(wanted.image_facts, pod):
        return False
    tries = attempt(wanted.seen, status, target).tries_of(pod)
    if standing is Standing.WAITING:
        return not tries or _has_paused(pod, tries, now)
    to_stable = stable_target(status, pod).revision == target.revision
    return to_stable and _has_paused(pod, tries, now)


def _has_paused(pod: AssessedPod, tries: int, now: datetime) -> bool:
    agent, progress = pod.agent, pod.progress
    if agent is None or progress is None:
        return False
    pause = min(FIRST_PAUSE_SECONDS * 2 ** min(max(tries - 1, 0), 10), MOST_PAUSE_SECONDS)
    return bool((agent.clock or now.timestamp()) - progress.finished_at >= pause)
