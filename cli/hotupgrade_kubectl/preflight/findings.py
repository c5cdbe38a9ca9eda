"""Pure: findings of preflight checks for a manifest: the operator's, if they apply to it, and those
that are possible without the operator."""

from collections.abc import Iterable, Iterator, Sequence

from hotupgrade_api.resource_status import PreflightFinding, PreflightLevel
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_kubectl.objects.hot_upgrade import HotUpgrade
from hotupgrade_kubectl.objects.pod import Pod
from hotupgrade_kubectl.preflight.former_release import REMOVE_LATER, has_former_status
from hotupgrade_operator.for_plugin import manifests
from hotupgrade_operator.for_plugin.manifests import missing_launcher, preflight_of_template
from hotupgrade_operator.for_plugin.objects import Workload
from hotupgrade_operator.for_plugin.statuses import ConditionType, Memory, PreflightCheck

# Checks that need the agents, or all NetworkPolicies of the namespaces: only the operator runs
# them.
OPERATOR_ONLY = (
    PreflightCheck.PODS_CAPABLE,
    PreflightCheck.MEMORY_HEADROOM,
    PreflightCheck.CPU_HEADROOM,
    PreflightCheck.NETWORK_POLICIES,
    PreflightCheck.DARK_PROBE,
)
SPEC, WORKLOAD = "Spec", "Workload"  # names of checks


def why_not_checked(hot_upgrade: HotUpgrade) -> str:
    """Why the operator's findings are not about the current spec; empty if they are."""
    if not hot_upgrade.is_observed:
        return "the operator has not seen the current spec: check that one runs"
    if hot_upgrade.status.preflight:
        return ""
    ready = next((c for c in hot_upgrade.status.conditions if c.type == "Ready"), None)
    return (
        f"the operator ran no checks: {ready.message or ready.reason}" if ready else "no operator"
    )


def spec_findings(found: HotUpgrade) -> list[PreflightFinding]:
    """Reports a spec that the operator refuses, or would refuse if it were of this release. The
    operator's own findings are about the last spec that it accepted."""
    memory = Memory.of(found.status)
    spec = manifests.with_defaults(found.spec, Workload(), memory, whole_images=True)
    why = found.problem or manifests.validation.spec_problem(spec)
    if not why and manifests.is_superseded(spec, memory):
        why = manifests.SUPERSEDED + REMOVE_LATER * has_former_status(found)
    if not why and found.is_refused:
        why = found.status.condition(ConditionType.READY).message
    level = PreflightLevel.BLOCK.value
    return [PreflightFinding(check=SPEC, level=level, message=why)] if why else []


def manifest_findings(
    spec: HotUpgradeSpec,
    workload: Workload,
    pods: Sequence[Pod],
    applied: HotUpgrade | None,
) -> list[PreflightFinding]:
    """`applied` is the HotUpgrade with this name in the cluster, which has the operator's
    findings."""
    if not workload.found:
        ref = spec.workload_ref
        why = f"{ref.kind} {ref.name} is neither in the cluster nor in these files"
        return [PreflightFinding(check=WORKLOAD, level=PreflightLevel.BLOCK.value, message=why)]
    found = list(
        _operator_findings(applied, spec)
        if applied and not why_not_checked(applied)
        else _pod_findings(pods, spec)
    )
    return [*found, *preflight_of_template(spec, workload)]


def _resources(spec: HotUpgradeSpec) -> object:
    return spec.handoff.resources, spec.resizes_by_default


def _operator_findings(applied: HotUpgrade, spec: HotUpgradeSpec) -> Iterator[PreflightFinding]:
    """The operator's findings that apply to this spec, too."""
    mine = spec.health.kind
    other_resources = _resources(spec) != _resources(applied.effective_spec)
    for finding in applied.status.preflight:
        of_other_spec = (
            (finding.check == PreflightCheck.DARK_PROBE and mine)
            or (finding.check == PreflightCheck.MEMORY_HEADROOM and other_resources)
            or (
                finding.check == PreflightCheck.CPU_HEADROOM
                and (other_resources or spec.handoff != applied.effective_spec.handoff)
            )
        )
        same = (
            finding.check == PreflightCheck.STORE_ROOM and applied.spec.artifact == spec.artifact
        ) or (
            finding.check == PreflightCheck.ROUTES
            and applied.spec.traffic_routing == spec.traffic_routing
        )
        if same or (finding.check in OPERATOR_ONLY and not of_other_spec):
            yield finding


def _pod_findings(pods: Sequence[Pod], spec: HotUpgradeSpec) -> Iterator[PreflightFinding]:
    """Findings from the pods alone."""
    plain = [pod for pod in pods if not pod.is_injected]
    if plain:
        record = plain[0].record
        new = "it has no launcher; a new pod has (kubectl rollout restart)"
        yield PreflightFinding(
            check=PreflightCheck.PODS_CAPABLE,
            level=PreflightLevel.BLOCK.value,
            pod=plain[0].name,
            pods=len(plain),
            message=missing_launcher(record, spec) or record.refused or new,
        )
    elif not pods:
        yield PreflightFinding(
            check=PreflightCheck.PODS_CAPABLE,
            level=PreflightLevel.WARN.value,
            message="no pod has the label hotupgrade.io/name with this name; the template sets it",
        )


def is_blocked(findings: Iterable[PreflightFinding]) -> bool:
    return any(finding.level == PreflightLevel.BLOCK for finding in findings)
