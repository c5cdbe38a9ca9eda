"""Reports what could block a hot upgrade, or make it fail, before one starts.

These checks only report. delivery/checks and features/network_policies decide what keeps an upgrade
from starting.
"""

from collections.abc import Callable, Iterator, Sequence

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.artifact import OciScope
from hotupgrade_api.handoff import HandoffResources
from hotupgrade_api.resource_status import PreflightFinding, PreflightLevel
from hotupgrade_api.spec import AutoscalingMode, HotUpgradeSpec
from hotupgrade_operator.objects.kube.pod_template import Container
from hotupgrade_operator.release.delivery.checks import pod_checks
from hotupgrade_operator.release.delivery.checks.image_process import uses_signal_of_image
from hotupgrade_operator.release.delivery.checks.lifecycle_checks import unusable_probe_or_hook
from hotupgrade_operator.release.model.condition import PreflightCheck, Reason
from hotupgrade_operator.release.model.delivery import CheckResults
from hotupgrade_operator.release.model.memory_headroom import mebibytes
from hotupgrade_operator.release.model.resolution import Invalid
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods import room
from hotupgrade_operator.release.pods.rollout_state import (
    RolloutState,
    failed_hand_over,
    lacked_resources,
)
from hotupgrade_operator.release.rollout.decision import Goal
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.status.forecast import with_steady_memory

PASSED, WARN, BLOCK = PreflightLevel.PASSED, PreflightLevel.WARN, PreflightLevel.BLOCK
MOST_SERIOUS_FIRST = [level.value for level in reversed(PreflightLevel)]
MAX_FINDINGS = 20
# The message of a check that has found nothing. Checks that are not listed report nothing then.
PASSED_FOR_TEMPLATE = {
    PreflightCheck.PROBES: "every probe can ask the new process",
    PreflightCheck.PRE_STOP_HOOKS: "no preStop hook depends on a process",
    PreflightCheck.SHARED_VOLUMES: "no volume is for one process at a time",
    PreflightCheck.PORTS: "every port can be handed over",
}
PASSED_FOR_PODS = {
    PreflightCheck.PODS_CAPABLE: "every pod can be upgraded hot",
    PreflightCheck.TWIN: "every pod has a twin",
    PreflightCheck.MEMORY_HEADROOM: "every memory limit leaves room for a second process",
    PreflightCheck.CPU_HEADROOM: "every CPU limit leaves room for the start of a second process",
    PreflightCheck.STORE_ROOM: "every store has room for the artifact",
    PreflightCheck.DARK_PROBE: "the agent can send the readiness probe to the new process",
    PreflightCheck.LIVENESS_PROBE: "the agent can send the liveness probe to the new process",
    PreflightCheck.OWN_SERVERS: "a probe of the new version reaches no server of the old version",
    PreflightCheck.LAUNCHER_SETTINGS: "every launcher has the current values of spec.handoff",
}

Pods = Sequence[AssessedPod]
Problems = Iterator[tuple[AssessedPod, PreflightLevel, str]]


def preflight(wanted: Wanted, plan: Plan) -> list[PreflightFinding]:
    """Puts the most serious findings first. While the spec stays, a finding of the same pods keeps
    its message: the figures in it change all the time, and each change would be a write."""
    if plan.goal is Goal.KEEP:  # nothing else was observed
        return [*_routes(wanted)]
    # Misreadings do harm between releases, so the condition quotes them before other warnings.
    findings = [_finding(PreflightCheck.AUTOSCALERS, WARN, t) for t in plan.autoscalers.misread]
    if why := wanted.seen.operator_shortage:
        findings.append(_finding(PreflightCheck.OPERATOR_LIMITS, WARN, why))
    for check, problems in _checks_of_pods(wanted, plan):
        findings += _by_level(check, problems)
    findings += [*_network(plan), *_routes(wanted), *_autoscalers(wanted, plan)]
    app = wanted.seen.workload.spec.app(wanted.spec.container)
    findings += [*template_findings(app, wanted.forecast), *_unchecked(wanted)]
    findings = with_steady_memory(wanted, findings)
    findings.sort(key=lambda finding: MOST_SERIOUS_FIRST.index(finding.level))
    same_spec = wanted.seen.status.observed_generation == wanted.seen.generation
    before = {_key(old): old for old in wanted.seen.status.preflight if same_spec and old.pod}
    return [before.get(_key(finding), finding) for finding in findings[:MAX_FINDINGS]]


def summary(findings: Sequence[PreflightFinding]) -> str:
    """Returns the first finding's text, and counts those of its level."""
    texts = [finding.text for finding in findings if finding.level == findings[0].level]
    return f"{len(texts)} findings; {texts[0]}" if texts[1:] else "".join(texts)


def route_finding(problem: str) -> PreflightFinding:
    """Reports the problem of spec.trafficRouting, or that there is none."""
    text = "every route in spec.trafficRouting exists and can be changed"
    return _finding(PreflightCheck.ROUTES, BLOCK if problem else PASSED, problem or text)


def template_findings(app: Container, found: CheckResults) -> list[PreflightFinding]:
    findings = [
        _finding(each.check, level, each.finding.advice, each.finding.field)
        for level, obstacles_at_level in ((BLOCK, found.obstacles), (WARN, found.warnings))
        for each in obstacles_at_level
        if each.check is not None
    ]
    for reason in (each.finding for each in found.reasons if each.check is not None):
        text = f"{reason.message}, so no second process starts"
        findings.append(_finding(PreflightCheck.STOP_FIRST, PASSED, text, reason.field))
    if not app.name:
        return findings  # nothing of the container was checked
    passed = (
        check for check in PASSED_FOR_TEMPLATE if all(each.check != check for each in findings)
    )
    return findings + [_finding(check, PASSED, PASSED_FOR_TEMPLATE[check]) for check in passed]


def _finding(check: str, level: PreflightLevel, message: str, field: str = "") -> PreflightFinding:
    return PreflightFinding(check=check, level=level.value, field=field, message=message)


def _key(finding: PreflightFinding) -> tuple[str, str, str, int]:
    return finding.check, finding.level, finding.pod, finding.pods


def _network(plan: Plan) -> Iterator[PreflightFinding]:
    if (network := plan.network) and network.reason != Reason.IGNORED:
        levels = {"True": PASSED, "False": BLOCK if network.blocking else WARN}
        level = levels.get(network.status, WARN)
        yield _finding(PreflightCheck.NETWORK_POLICIES, level, network.message)


def _routes(wanted: Wanted) -> Iterator[PreflightFinding]:
    found = wanted.resolution
    if isinstance(found, Invalid) and found.reason is Reason.ROUTE_NOT_FOUND:
        yield route_finding(found.message)
    elif wanted.is_accepted and wanted.spec.traffic_routing is not None:
        yield route_finding("")


def _autoscalers(wanted: Wanted, plan: Plan) -> list[PreflightFinding]:
    """Only warns: upgrades do not wait until autoscalers are held."""
    if wanted.spec.autoscaling.mode is not AutoscalingMode.HOLD:
        return []
    problems, check = plan.autoscalers.problems, PreflightCheck.AUTOSCALERS
    passed = _finding(check, PASSED, "upgrades hold every autoscaler of the workload")
    return [_finding(check, WARN, each) for each in problems] or [passed]


def _unchecked(wanted: Wanted) -> Iterator[PreflightFinding]:
    """Reports what the operator could not find out: the stop signal, and the injection."""
    # A chart that follows images also lets the operator inspect them.
    is_checked = wanted.images.enabled or wanted.seen.can_follow
    is_assumed = not (is_checked or wanted.images.unknown_stop_signal)
    if is_assumed and uses_signal_of_image(wanted.image_facts):
        text = (
            "the image's STOPSIGNAL is unknown, so the app's handlers decide: set "
            "spec.handoff.stopSignal, or install the chart with images.enabled: true"
        )
        yield _finding(PreflightCheck.STOP_SIGNAL, PASSED, text)
    view = wanted.seen.injection
    if view is None or any(pod.injected and pod.runs for pod in wanted.pods):
        return  # a pod that runs with the injection is proof enough
    unknown = {"is admitted": view.unknown, "can start": wanted.memory.injection.untried}
    for what, why in unknown.items():
        if why:
            text = f"cannot tell whether an injected pod {what}: {why}"
            yield _finding(PreflightCheck.INJECTION, WARN, text)


def _checks_of_pods(wanted: Wanted, plan: Plan) -> Iterator[tuple[PreflightCheck, Problems]]:
    """Yields each check that applies, with what it finds in the pods."""
    if not (pods := plan.rollout_states.present):
        return
    spec, handoff = wanted.spec, wanted.spec.handoff
    injected = [pod for pod in pods if pod.injected]
    waiting = plan.rollout_states.at(RolloutState.WAITING)
    yield PreflightCheck.PODS_CAPABLE, _incapable(pods, spec)
    if wanted.scope is OciScope.IMAGE:
        missing = ((pod, BLOCK, why) for pod in pods if (why := pod_checks.missing_twin(pod)))
        yield PreflightCheck.TWIN, missing
    if any(_keeping_memory(injected)) or handoff.resources is HandoffResources.RESIZE:
        yield PreflightCheck.MEMORY_RETURNED, _keeping_memory(injected)
    if handoff.resources is not HandoffResources.IGNORE:
        yield PreflightCheck.MEMORY_HEADROOM, _short_of_memory(pods, spec)
    if limited := [pod for pod in pods if room.shared_cpus(pod, handoff)]:
        yield PreflightCheck.CPU_HEADROOM, _short_of_cpu(limited, spec)
    if (artifact := plan.target.artifact) and waiting and wanted.scope is not OciScope.IMAGE:
        yield PreflightCheck.STORE_ROOM, _short_of_store_room(waiting, artifact.size_limit_bytes)
    if not spec.health.kind:
        yield PreflightCheck.DARK_PROBE, _warnings(injected, lambda pod: pod.probe_note)
    yield PreflightCheck.LIVENESS_PROBE, _warnings(injected, lambda pod: pod.liveness_note)
    # This check never reports that it has passed, because older pods have no such note.
    yield PreflightCheck.STARTUP_PROBE, _warnings(injected, lambda pod: pod.startup_note)
    answers = ((pod, pod_checks.old_version_may_answer(handoff, pod)) for pod in pods)
    yield PreflightCheck.OWN_SERVERS, ((pod, *answer) for pod, answer in answers if answer)
    yield PreflightCheck.LAUNCHER_SETTINGS, _warnings(injected, lambda pod: pod.outdated_settings)


def _warnings(pods: Pods, warning_of: Callable[[AssessedPod], str]) -> Problems:
    return ((pod, WARN, text) for pod in pods if (text := warning_of(pod)))


def _by_level(check: PreflightCheck, problems: Problems) -> Iterator[PreflightFinding]:
    """Yields one finding for each level. It names the first pod, and counts the others."""
    found: dict[str, list[tuple[str, str]]] = {}
    for pod, level, why in problems:
        found.setdefault(level.value, []).append((pod.name, why))
    for name, pods in found.items():
        first, why = pods[0]
        yield PreflightFinding(check=check, level=name, pod=first, pods=len(pods), message=why)
    if not found and check in PASSED_FOR_PODS:
        yield _finding(check, PASSED, PASSED_FOR_PODS[check])


def _incapable(pods: Pods, spec: HotUpgradeSpec) -> Problems:
    for pod in pods:
        if not pod.injected:
            text = "it has no launcher: replace the pod (kubectl rollout restart)"
            yield pod, BLOCK, pod.no_launcher_reason or pod.refused or text
        elif pod.agent is None:
            yield pod, WARN, pod.agent_error or "the operator has not called its agent yet"
        elif pod.agent.launcher is None:
            yield pod, WARN, pod.reason or "its launcher does not respond"
        elif not pod.hot_capable:
            yield pod, BLOCK, pod.reason
        elif why := unusable_probe_or_hook(spec, pod):
            yield pod, BLOCK, why.removeprefix(f"{pod.name}: ")
        elif (last := failed_hand_over(pod)) is not None:
            yield pod, WARN, f"the hand-over of the last upgrade failed: {last.message}"
        elif (last := lacked_resources(pod)) and last.reason is FailureReason.RESOURCE_SHORTAGE:
            yield pod, WARN, f"the last upgrade did not start: {last.message}"


def _short_of_memory(pods: Pods, spec: HotUpgradeSpec) -> Problems:
    for pod in pods:
        tight_headroom = pod.headroom if pod.has_tight_memory else None
        if why := pod_checks.no_room_beside_sidecars(spec, pod):
            yield pod, BLOCK, why.removeprefix(f"{pod.name}: ")
        elif tight_headroom and room.can_enlarge(pod, spec):
            extra = mebibytes(tight_headroom.needed_limit - tight_headroom.limit)
            yield (
                pod,
                PASSED,
                f"{tight_headroom}; during an upgrade, the container gets {extra} more",
            )
        elif tight_headroom:
            why = room.why_not_enlarged(pod, spec) or pod_checks.MORE_MEMORY
            more = (
                "" if tight_headroom.is_insufficient else ", and a new version may need 50 % more"
            )
            yield (
                pod,
                BLOCK if room.lacks_memory(pod, spec) else WARN,
                f"{tight_headroom}{more}; {why}",
            )
        elif (last := lacked_resources(pod)) and last.reason is FailureReason.MEMORY_HEADROOM:
            yield pod, WARN, f"the last upgrade did not start: {last.message}"


def _short_of_cpu(pods: Pods, spec: HotUpgradeSpec) -> Problems:
    for pod in pods:
        if why := room.why_throttled(pod, spec):
            yield pod, BLOCK if pod_checks.no_cpu(spec, pod) else WARN, why
        elif millicores := room.needed_millicores(pod, spec.handoff):
            yield pod, PASSED, f"while a second process starts, the CPU limit is {millicores}m"
        elif pod.hot_capable and None in room.start_costs(pod.launcher):
            why = "the CPU time of the app's start is unknown, and two processes share its limit"
            yield pod, WARN, f"{why}; a new pod measures it"


def _keeping_memory(pods: Pods) -> Problems:
    for pod in pods:
        if pod.enlargement is None and pod.resize_error:
            why = "the node keeps the memory of an upgrade reserved until the kubelet lowers the"
            yield pod, WARN, f"{why} limit, or until you replace the pod: {pod.resize_error}"
        elif pod.enlargement and room.needs_added_memory(pod):
            why = "a worker of the app has sized its heap while the container was enlarged, so that"
            yield pod, WARN, f"{why} keeps the larger memory limit until the worker ends"


def _short_of_store_room(pods: Pods, limit: int) -> Problems:
    advice = "or raise agent.storeLimitBytes of the chart and replace the pod"
    for pod in pods:
        free = pod.agent.store_room_bytes if pod.agent else None
        if free is not None and free < limit:
            why = f"spec.artifact.sizeLimitBytes is {limit}: must be {free} or less"
            yield pod, WARN, f"{why}, the room in the pod's store; {advice}"
