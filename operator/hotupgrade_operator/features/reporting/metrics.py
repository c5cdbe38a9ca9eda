"""Computes the metrics of one HotUpgrade."""

from collections import Counter
from datetime import datetime

from hotupgrade_api.analysis_status import MetricPhase
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.rollout_state import REPORTED, reported_state
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.runtime.hot_upgrade_collector import ConditionState, HotUpgradeMetrics


def hot_upgrade_metrics(wanted: Wanted, plan: Plan, after: HotUpgradeStatus) -> HotUpgradeMetrics:
    """Every value of a label has a series, with 0 if nothing has it: rate() and increase() miss the
    first event of a series that begins with it."""
    rollout_states = Counter(reported_state(pod, found) for pod, found in plan.rollout_states)
    analysis = Counter(metric.phase for metric in after.analysis)
    return HotUpgradeMetrics(
        phase=after.phase,
        conditions=tuple(ConditionState(c.type, c.status, c.reason) for c in after.conditions),
        pods={found.value: rollout_states[found] for found in REPORTED},
        revisions=_revisions(wanted),
        weights={
            "stable": after.weights.stable / 100,
            "update": after.weights.update / 100,
        },
        step=after.current_step_index,
        analysis={phase.value: analysis[phase] for phase in MetricPhase},
        misled_autoscalers=len(plan.autoscalers.misread),
        started_at=_unix(after.upgrade_started_at),
        progressed_at=_unix(after.progressed_at),
    )


def _revisions(wanted: Wanted) -> int:
    """Counts the revisions that the pods run. If an agent does not respond, its pod's label
    counts."""
    return len(
        {
            pod.agent.revision if pod.agent else pod.revision_label or IMAGE_REVISION
            for pod in wanted.pods
            if pod.runs and not pod.terminating
        }
    )


def _unix(time: str) -> float:
    return datetime.fromisoformat(time).timestamp() if time else 0.0
