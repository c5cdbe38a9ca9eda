"""Phase 3 of a plan: records the measurements of the analysis, and says which ones are due."""

from dataclasses import replace
from datetime import datetime

import msgspec

from hotupgrade_api.agent_messages import Progress
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.analysis import metric_status, schedule
from hotupgrade_operator.analysis.evaluation import Evaluation, Outcome
from hotupgrade_operator.analysis.metric_kinds import gates, scraped
from hotupgrade_operator.analysis.queries import MetricQuery, metric_query
from hotupgrade_operator.model.revisions import Target
from hotupgrade_operator.model.standing import Standing, Standings
from hotupgrade_operator.model.wanted import Wanted
from hotupgrade_operator.rollout.measured_pods import measured
from hotupgrade_operator.rollout.pod_counts import SERVING

UNPROVEN = Evaluation(
    Outcome.INCONCLUSIVE,
    "",
    "all kept connections of a pod are on its old process, so the result may be of the old version:"
    " measure at weight 100, or have the clients reconnect",
)


def record(
    wanted: Wanted,
    status: HotUpgradeStatus,
    standings: Standings,
    now: datetime,
) -> HotUpgradeStatus:
    """The analysis starts when the first pod serves the new revision, or with a gate."""
    if wanted.refusal is not None or status.going_back or not _has_begun(status, wanted):
        return status
    spec, serving = wanted.spec, any(standing in SERVING for _, standing in standings)
    if not (status.analysis or serving or gates(spec)):
        return status
    if status.observed_generation != wanted.seen.generation:
        # An edit of the spec may fix what a metric waits for.
        restarted = metric_status.restarted(status.analysis, now)
        status = msgspec.structs.replace(status, analysis=restarted)
    of_old, measurements = scraped(spec), wanted.seen.measurements
    if _must_wait(standings):
        others = [each for each in measurements if each.metric not in of_old]
        updated = metric_status.updated(spec, status, others, now, serving)
        return msgspec.structs.replace(status, analysis=metric_status.waiting(spec, updated))
    if any(progress.unproven for progress in _held(standings)):
        # Below weight 100 the old process cannot be drained, so waiting would not help.
        measurements = tuple(
            replace(each, evaluation=UNPROVEN) if each.metric in of_old else each
            for each in measurements
        )
    is_split = any(0 < progress.weight < 100 for progress in _held(standings))
    known = [
        metric_status.waiting(spec, [each])[0] if each.mixed and not is_split else each
        for each in status.analysis
    ]
    status = msgspec.structs.replace(status, analysis=metric_status.after_waiting(known, now))
    updated = metric_status.updated(spec, status, measurements, now, serving)
    return msgspec.structs.replace(
        status, analysis=metric_status.mixed(spec, updated) if is_split else updated
    )


def result(status: HotUpgradeStatus, wanted: Wanted) -> metric_status.Result:
    """Of the upgrade to the wanted revision. Before it begins, the status has the measurements of
    the one before."""
    if not _has_begun(status, wanted):
        return metric_status.NOTHING_MEASURED
    return metric_status.result(status.analysis)


def due(
    wanted: Wanted,
    status: HotUpgradeStatus,
    target: Target,
    standings: Standings,
    now: datetime,
) -> tuple[MetricQuery, ...]:
    """Measures also while the upgrade is paused, but not during a rollback."""
    analysis = wanted.spec.analysis
    if analysis is None or target.revision == status.stable_revision:
        return ()
    waiting = scraped(wanted.spec) if _must_wait(standings) else set()
    metrics = [each for each in schedule.due(wanted.spec, status, now) if each.name not in waiting]
    if not metrics:
        return ()
    upgrade = measured(wanted.seen, status, target, standings, now)
    return tuple(metric_query(analysis, metric, status, upgrade) for metric in metrics)


def _must_wait(standings: Standings) -> bool:
    """Whether an old process without weight still has clients. Prometheus may be one of them."""
    in_use = any(progress.old_in_use and progress.weight == 100 for progress in _held(standings))
    return in_use or any(pod.in_probation for pod, _ in standings)


def _held(standings: Standings) -> list[Progress]:
    agents = (pod.agent for pod, standing in standings if standing is Standing.HELD)
    return [agent.progress for agent in agents if agent and agent.progress]


def _has_begun(status: HotUpgradeStatus, wanted: Wanted) -> bool:
    return wanted.is_under_way(status) and status.update_revision == wanted.target.revision
