"""Plan -> Outcome: decides the next memory, and whether the upgrade is complete.

It comes after the features, because they may withhold actions. The status only describes it.
"""

from dataclasses import dataclass
from datetime import datetime

from msgspec.structs import replace

from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource_status import Weights
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.delivery.data import bases, named_version
from hotupgrade_operator.release.delivery.data.failed_start import halted_template
from hotupgrade_operator.release.delivery.hot.keeper import has_check_pods
from hotupgrade_operator.release.model import history
from hotupgrade_operator.release.model.actions import StartUpgrade
from hotupgrade_operator.release.model.image_source import follows_workload, tag_of
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.identity import sign_of
from hotupgrade_operator.release.pods.standing import Standing
from hotupgrade_operator.release.rollout.decision import AFTER_REJECTION, MOVES_PODS, Goal
from hotupgrade_operator.release.rollout.outcome import completion, rolling_update
from hotupgrade_operator.release.rollout.pace.pod_counts import (
    AFTER_FLIP,
    flipped,
    pods_in_flight,
    reports_failure,
)
from hotupgrade_operator.release.rollout.pace.stable_versions import with_stable_image
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.wanted.spec.spec_in_force import encode_spec

MAX_IN_FLIGHT = 500


@dataclass(frozen=True)
class Outcome:
    wanted: Wanted  # with the next memory, which is stored before any action
    plan: Plan
    is_complete: bool  # every pod runs the plan's target
    has_arrived: bool  # that is also the wanted version


def settle(wanted: Wanted, plan: Plan, now: datetime) -> Outcome:
    wanted, time = wanted.remembering(plan.memory), format_time(now)
    wanted = wanted.remembering(_with_observation(wanted, plan))
    wanted = wanted.remembering(rolling_update.with_request(wanted, plan, now))
    since = plan.memory.progressed_at if _progress(wanted.memory) == _progress(plan.memory) else ""
    wanted = wanted.remembering(_with_verdict(wanted, plan, time))
    complete = completion.is_complete(wanted, plan, now)
    arrived = complete and completion.has_arrived(wanted, plan)
    is_done = complete and wanted.memory.stable_revision == plan.target.revision
    # progressDeadlineSeconds does not run while nothing has to change.
    moves = plan.goal in MOVES_PODS and not (complete or completion.is_scaled_to_zero(wanted))
    memory = replace(
        with_stable_image(wanted, upgraded=is_done and plan.goal is Goal.UPGRADE),
        progressed_at=(since or time) if moves else "",
        going_back=wanted.memory.going_back and not is_done,
        rolling_update=rolling_update.next_state(wanted, plan, complete).value,
        known_template=rolling_update.known_template(wanted, plan, has_arrived=arrived),
        data_revision=named_version.data_revision(wanted),
        unrecorded_revision=named_version.unrecorded_revision(wanted),
    )
    return Outcome(wanted.remembering(memory), plan, complete, arrived)


def _with_observation(wanted: Wanted, plan: Plan) -> Memory:
    """Adds what later reconciles and the webhooks must know of this one."""
    seen, memory = wanted.seen, wanted.memory
    is_update = memory.update_revision == plan.target.revision
    is_halted = plan.goal is Goal.HALT and not follows_workload(seen.spec.artifact)
    return replace(
        memory,
        observed_generation=seen.generation,
        accepted_generation=wanted.generation,
        accepted_spec=encode_spec(wanted.spec) if wanted.is_accepted else memory.accepted_spec,
        defaults=seen.defaults or memory.defaults,
        update_version=plan.target.version if is_update else memory.update_version,
        halted_template=halted_template(wanted) if is_halted else "",
        image=wanted.image,
        image_configs=list(wanted.images.configs),
        image_command=wanted.images.image_command,
        image_version=_image_version(wanted),
        inspecting=wanted.images.is_busy or has_check_pods(seen, plan.actions),
        identity_sign=sign_of(seen),
        updated_pods=flipped(plan.standings),
        ready_pods=sum(pod.ready and not pod.is_ending for pod in wanted.pods),
        weights=_weights(plan),
        in_flight=_in_flight(plan),
    )


def _with_verdict(wanted: Wanted, plan: Plan, time: str) -> Memory:
    """Records that a version is tried, rejected or stable."""
    memory = wanted.memory
    limit = wanted.spec.revision_history_limit
    if plan.rejection is not None:
        memory = history.rejected(memory, plan.rejection, wanted.generation, time)
    if plan.goal in (Goal.UPGRADE, Goal.WAIT):
        if not plan.waits_for_rollout and memory.stable_revision != plan.target.revision:
            memory = history.tried(memory, plan.target, time, limit)
        memory = history.renamed(memory, plan.target)
    if plan.proven is not None:
        memory = history.became_stable(memory, plan.proven, time, limit)
        memory = replace(memory, fallback_revision="")  # new pods boot the stable one
    return bases.with_reports(wanted.seen, memory)


def _progress(memory: Memory) -> tuple[object, ...]:
    upgraded = (memory.updated_pods, memory.weights, memory.fallback_revision)
    return (*upgraded, memory.rolled_token, memory.accepted_generation)


def _in_flight(plan: Plan) -> list[str]:
    """Includes the upgrades that begin now, because the status is written before the agents get
    their commands. Losing one of so many pods is harmless.

    A pod that tries a revision again is added when it has begun. Until then it reports the earlier
    failure, which would count as a new one.
    """
    starts = (action for action in plan.actions if isinstance(action, StartUpgrade))
    begun = {each.pod.uid for each in starts if not reports_failure(each.pod, each.target.revision)}
    return sorted(begun.union(pods_in_flight(plan.memory, plan.standings)))[:MAX_IN_FLIGHT]


def _image_version(wanted: Wanted) -> str:
    """Names the revision `image` by its tag. It has no name while pods get another image."""
    template = tag_of(wanted.app.image)
    images = {pod.first_image for pod in wanted.pods if pod.first_image and not pod.is_ending}
    tags = set(map(tag_of, images))
    if wanted.release.holds_rollout or not wanted.app.image:
        return tags.pop() if len(tags) == 1 else ""
    return template if tags <= {template} else ""


def _weights(plan: Plan) -> Weights:
    """Returns the route's weights if the operator controls one, and else the average of the pods.
    During and after a rollback, the new version is the rejected one."""
    if plan.route is not None:
        return Weights(stable=100 - plan.route, update=plan.route)
    present = [(pod, found) for pod, found in plan.standings if found is not Standing.ABSENT]
    if plan.goal in AFTER_REJECTION:
        rejected = plan.rejection.revision if plan.rejection else plan.memory.rejected_revision
        total = sum(_share(pod, rejected) for pod, found in present if found is not Standing.DONE)
    else:
        revision = plan.target.revision
        total = sum(100 if found is Standing.DONE else _share(p, revision) for p, found in present)
    update = total // len(present) if present else 0
    return Weights(stable=100 - update, update=update)


def _share(pod: AssessedPod, revision: str) -> int:
    """Returns the percentage of the pod's new connections that the revision gets."""
    if pod.agent is None:
        return 0
    progress = pod.agent.progress
    if progress is not None and progress.state is PodState.HOLDING:
        if progress.revision == revision:
            return progress.weight
        return 100 - progress.weight if pod.revision == revision else 0
    if progress is not None and progress.state in AFTER_FLIP:
        return 100 if progress.revision == revision else 0
    return 100 if pod.ready and pod.revision == revision else 0
