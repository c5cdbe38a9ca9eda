"""Reports which versions get traffic, by what the pods run.

The stable version does not show that: an undo makes its target stable before any pod has it, and in
a halt no pod goes back to it.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource_status import ServingVersion
from hotupgrade_api.revision import program_of, restart_of
from hotupgrade_operator.release.model.image_source import tag_of
from hotupgrade_operator.release.model.observation import PodHealth
from hotupgrade_operator.release.model.revisions import entry
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.rollout.decision import Goal
from hotupgrade_operator.release.rollout.pace.step_share import AFTER_SWITCH
from hotupgrade_operator.release.rollout.plan import Plan

MAX_VERSIONS = 10

type Program = tuple[str, str]  # a revision, and the first image of its pod


def serves(pod: AssessedPod, plan: Plan) -> bool:
    """A halted pod stays ready while its clients wait, even if it no longer responds."""
    is_unresponsive = plan.goal is Goal.HALT and pod.health is PodHealth.UNRESPONSIVE
    return pod.serves and not (is_unresponsive and pod.committed_revision != plan.target.revision)


def serving_versions(wanted: Wanted, plan: Plan) -> list[ServingVersion]:
    """The version that the spec asks for comes last."""
    shares, pods = Counter[Program](), Counter[Program]()
    for pod, weight in _with_weights(wanted, plan):
        for revision, percent in _percentages(pod).items():
            if percent and weight:
                shares[revision, pod.origin] += percent * weight
                pods[revision, pod.origin] += 1
    # A followed image is the same version whether it was delivered hot or by a new pod.
    by_version = defaultdict[tuple[str, int], list[Program]](list)
    for program in sorted(shares):
        by_version[_name(wanted, *program), restart_of(program[0])].append(program)
    total, target = shares.total(), wanted.target.revision
    groups = sorted(by_version.items(), key=lambda each: target in dict(each[1]))[-MAX_VERSIONS:]
    percents = [100 * sum(shares[each] for each in programs) // total for _, programs in groups]
    if percents:
        percents[0] += 100 - sum(percents)
    return [
        ServingVersion(
            version=name,
            revision=target if target in dict(programs) else programs[0][0],
            pods=sum(pods[each] for each in programs),
            percent=percent,
        )
        for ((name, _), programs), percent in zip(groups, percents, strict=True)
    ]


def _with_weights(wanted: Wanted, plan: Plan) -> Iterator[tuple[AssessedPod, int]]:
    """Yields the pods that serve. They get equal shares, unless a route has a weight."""
    pods, label = [pod for pod in wanted.pods if serves(pod, plan)], wanted.seen.route.canary
    canaries = sum(pod.revision_label == label for pod in pods)
    for pod in pods:
        if plan.route is None or canaries in (0, len(pods)):
            yield pod, 1
        elif pod.revision_label == label:
            yield pod, plan.route * (len(pods) - canaries)
        else:
            yield pod, (100 - plan.route) * canaries


def _percentages(pod: AssessedPod) -> dict[str, int]:
    """Returns how the pod divides its new connections, by revision."""
    progress = pod.progress
    if progress and pod.state in AFTER_SWITCH:
        return {progress.revision: 100}
    if progress and pod.state is PodState.HOLDING and not pod.started_after_stop:
        old = progress.previous_revision or IMAGE_REVISION
        shares = Counter({pod.restart_revisions.get(old, old): 100 - pod.weight})
        return shares + Counter({progress.revision: pod.weight})
    return {pod.revision or pod.committed_revision or IMAGE_REVISION: 100}


def _name(wanted: Wanted, revision: str, image: str) -> str:
    program = program_of(revision)
    if program == IMAGE_REVISION:
        return tag_of(image) or program
    known = entry(wanted.memory, revision) or entry(wanted.memory, program)
    return (known.version if known else "") or program
