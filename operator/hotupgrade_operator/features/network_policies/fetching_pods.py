"""Finds the pods that fetch an artifact or are about to. Only these need a rule for egress."""

from hotupgrade_api.resource import IMAGE_REVISION, NewPodsRevision
from hotupgrade_api.revision import program_of
from hotupgrade_operator.release.model.actions import Enlarge, StartUpgrade
from hotupgrade_operator.release.model.standing import UNFETCHED, Standing
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.rollout.decision import Goal
from hotupgrade_operator.release.rollout.plan import Plan


def fetching_pods(wanted: Wanted, plan: Plan, booting: frozenset[str]) -> frozenset[str]:
    """`booting` names the new pods that may be fetching their first version."""
    moving = (Standing.RUNNING, Standing.OTHER)
    running = {
        pod.name
        for pod, found in plan.standings
        if found in moving
        and pod.agent
        and pod.agent.progress
        and pod.agent.progress.state in UNFETCHED
    }
    latest = wanted.spec.new_pods.revision is NewPodsRevision.LATEST
    revisions = (wanted.seen.status.stable_revision, wanted.seen.status.fallback_revision)
    booted = set(map(program_of, revisions)) - {IMAGE_REVISION, ""}
    boots = bool(booted) or (latest and wanted.spec.artifact is not None)
    return frozenset(running | _told_to_fetch(plan) | (booting if boots else frozenset()))


def starting_pods(plan: Plan) -> frozenset[str]:
    """Returns the pods whose upgrade may have to wait for the network. A rollback never waits,
    because the pod still has the artifact of the version before."""
    return _told_to_fetch(plan) if plan.goal is Goal.UPGRADE else frozenset()


def _told_to_fetch(plan: Plan) -> frozenset[str]:
    return frozenset(
        action.pod.name
        for action in plan.actions
        if isinstance(action, StartUpgrade | Enlarge) and action.target.artifact is not None
    )
