"""Says in status.delivery why the next release would not go hot, and the one change that helps.

The forecast changes only if a pod or the manifests change, because each change is a write, and
people watch the field.
"""

from hotupgrade_api.resource_status import PreflightFinding, PreflightLevel
from hotupgrade_operator.release.delivery.checks import predictions
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.delivery.checks.pod_checks import MORE_MEMORY, too_many_images
from hotupgrade_operator.release.delivery.checks.table import next_obstacle
from hotupgrade_operator.release.model.causes import CauseId
from hotupgrade_operator.release.model.condition import PreflightCheck
from hotupgrade_operator.release.model.delivery import Finding
from hotupgrade_operator.release.model.image_source import image_source
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.room import may_resize

NEW_PODS = "replace the pods once: kubectl rollout restart"
OLD_POD_CAUSES = (CauseId.NO_LAUNCHER, CauseId.OUTDATED_POD, CauseId.NO_IMAGE_CHANGE)
NEXT_DIGEST = "sha256:"  # stands for the digest of an image that no pod has had
# For the causes whose findings have no remedy of their own.
REMEDIES: dict[str, str] = {
    CauseId.MEMORY_LIMIT: MORE_MEMORY,
    CauseId.CPU_LIMIT: "raise or remove the CPU limit of the app's container",
    CauseId.POD_MEMORY_LIMIT: "give each sidecar a memory limit that equals its request",
    CauseId.OWN_SERVERS: "set spec.handoff.callsItself to false if the probe needs no such call",
    CauseId.POD_CANNOT_STOP: "set spec.handoff.overlap to Never, and name no host in a probe",
    CauseId.NETWORK_POLICY: "open the path that the condition NetworkReady names",
    CauseId.INJECTION_SUSPENDED: "make the change that the condition Degraded names",
    CauseId.ROLLING_STRATEGY: "remove spec.strategy.type",
    CauseId.REQUIRES_RESTART: "remove spec.artifact.requires",
    CauseId.TOO_MANY_IMAGES: NEW_PODS,
}


def is_between_releases(wanted: Wanted) -> bool:
    return wanted.is_accepted and not (wanted.is_under_way or wanted.release.holds_rollout)


def obstacle(wanted: Wanted) -> Finding | None:
    """Returns what the next release would find in the pods, or else in its template."""
    seen, spec = wanted.seen, wanted.seen.spec
    for pod in (each for each in wanted.live_pods if each.responds and each.hot_capable):
        if found := next_obstacle(wanted.spec, pod):
            return found.finding
    if image_source(spec.artifact) and (why := too_many_images(seen, spec, NEXT_DIGEST)):
        return Finding("", why.text, id=why.id)
    if not wanted.follows_workload:
        return None
    facts = Facts.of_manifest(spec, seen.workload, can_change_images=seen.can_change_images)
    every = (
        *predictions.predict_for_next_image(facts),
        *predictions.unlisted_labels(facts, seen.version_labels),
    )
    return next((each for each in every if not each.warning), None)


def remedy(wanted: Wanted, found: Finding) -> str:
    if found.remedy:
        return f"{found.field}: {found.remedy}" if found.field else found.remedy
    in_manual = f"see docs/rolling-updates.md#{found.id}" if found.id else ""
    if found.id in OLD_POD_CAUSES:
        is_same_for_new = any(pod.refused or pod.no_twin for pod in wanted.live_pods)
        return in_manual if is_same_for_new else NEW_PODS
    if found.id == CauseId.MEMORY_LIMIT and may_resize(wanted.spec):
        return "raise the memory limit of the app's container, which cannot be enlarged"
    return REMEDIES.get(found.id, in_manual)


def with_steady_memory(wanted: Wanted, findings: list[PreflightFinding]) -> list[PreflightFinding]:
    """An app's memory goes up and down. So a finding about memory stays until it gets worse, or
    until the pod that showed it has clearly more room."""
    check, before = PreflightCheck.MEMORY_HEADROOM, wanted.seen.status
    is_same_spec = before.observed_generation == wanted.seen.generation
    old, new = ([e for e in found if e.check == check] for found in (before.preflight, findings))
    if not (old and new and is_same_spec and is_between_releases(wanted)):
        return findings
    pod = next((each for each in wanted.live_pods if each.name == old[0].pod), None)
    if pod is None or pod.headroom is None or not pod.headroom.is_nearly_tight:
        return findings
    was, now = _severity(old), _severity(new)
    if now > was or (now < was and pod.has_tight_memory):  # then its memory is not what has changed
        return findings
    return [*(each for each in findings if each.check != check), *old]


def _severity(findings: list[PreflightFinding]) -> int:
    levels = [level.value for level in PreflightLevel]
    return max((levels.index(each.level) for each in findings if each.level in levels), default=0)
