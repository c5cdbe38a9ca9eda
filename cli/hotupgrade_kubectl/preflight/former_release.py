"""Pure: what the changelog asks of a HotUpgrade whose status or pods are of hotupgrade 0.5.0.

The operator of 0.5.0 does not know these rules, and users need the list before they upgrade it.
The findings end when the new operator has replaced the status, and the pods have been replaced.
"""

import posixpath
from collections.abc import Iterator, Sequence

import msgspec

from hotupgrade_api.http_url import has_user_info
from hotupgrade_api.json_input import decode_or
from hotupgrade_api.resource_status import PreflightFinding, PreflightLevel
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_kubectl.objects.hot_upgrade import HotUpgrade
from hotupgrade_kubectl.objects.pod import Pod
from hotupgrade_operator.for_plugin import manifests
from hotupgrade_operator.for_plugin.manifests import CauseId
from hotupgrade_operator.for_plugin.objects import Workload, follows_workload
from hotupgrade_operator.for_plugin.statuses import Memory, PreflightCheck

ARTIFACT = "Artifact"  # the name of a check
# The causes of a rolling update that a pod template shows, and that 0.5.0 did not report.
NEW_CAUSES = (CauseId.OTHER_CONTAINER, CauseId.REAL_PATH, CauseId.PRE_STOP_OF_REPLICA)
# The operator of 0.5.0 would start the image's program again in each pod.
REMOVE_LATER = "; if you remove it after you have upgraded hotupgrade, the app is not restarted"
EXPOSED = (
    "a URL has or had a password, which any pod could get from the webhook of hotupgrade 0.5.0; "
    "after you have upgraded hotupgrade, change the password, and put it into the Secret of "
    "spec.artifact.secretRef"
)


class _Record(msgspec.Struct, rename="camel"):
    knows_stand_in: bool = False  # only the webhook of 0.5.0 has written it


def applies_to(found: HotUpgrade, pods: Sequence[Pod]) -> bool:
    return not found.problem and (has_former_status(found) or any(map(_is_former_pod, pods)))


def findings(found: HotUpgrade, workload: Workload, pods: Sequence[Pod]) -> list[PreflightFinding]:
    spec = manifests.with_defaults(found.spec, workload, Memory.of(found.status), whole_images=True)
    injected = [pod for pod in pods if pod.is_injected and not pod.metadata.deletion_timestamp]
    return [
        *_pods_without_values(spec, workload, injected),
        *manifests.preflight_of_causes(spec, workload, NEW_CAUSES),
        *_wrapper(found, spec, workload),
        *_password(found),
    ]


def has_former_status(found: HotUpgrade) -> bool:
    """Since 0.6.0, every status has `about`."""
    return bool(found.status.observed_generation) and not found.status.about


def _is_former_pod(pod: Pod) -> bool:
    return decode_or(pod.metadata.annotations.injected or "{}", _Record, _Record()).knows_stand_in


def _pods_without_values(
    spec: HotUpgradeSpec, workload: Workload, pods: Sequence[Pod]
) -> Iterator[PreflightFinding]:
    unable = [pod for pod in pods if manifests.why_stale_values(pod.record, workload)]
    if unable and not follows_workload(spec.artifact):
        why = manifests.why_stale_values(unable[0].record, workload)
        yield PreflightFinding(
            check=PreflightCheck.PODS_CAPABLE,
            level=PreflightLevel.BLOCK.value,
            pod=unable[0].name,
            pods=len(unable),
            message=f"{why}, if hotupgrade 0.6.0 creates it",
        )


def _wrapper(
    found: HotUpgrade, spec: HotUpgradeSpec, workload: Workload
) -> Iterator[PreflightFinding]:
    """Only the launcher sees whether a file is a script, so this judges by the name."""
    if found.artifact is None or found.artifact.replaces or follows_workload(spec.artifact):
        return
    word = manifests.replaced_path(spec, workload) or next(iter(found.effective_spec.command), "")
    name = posixpath.basename(word)
    if name in manifests.WRAPPERS or name.endswith(".sh") or "entrypoint" in name:
        why = (
            f"is not set, and the command begins with {word}, which a version no longer replaces; "
            "after you have upgraded hotupgrade, set it to the program's path, and replace the pods"
        )
        yield _warning("spec.artifact.replaces", why)


def _password(found: HotUpgrade) -> Iterator[PreflightFinding]:
    artifacts = filter(None, (found.spec.artifact, *(e.artifact for e in found.status.history)))
    sources = (s for a in artifacts for s in (a.source, *(p.source for p in a.platforms.values())))
    if any(each and each.http and has_user_info(each.http.url) for each in sources):
        yield _warning("spec.artifact", EXPOSED)


def _warning(field: str, message: str) -> PreflightFinding:
    level = PreflightLevel.WARN.value
    return PreflightFinding(check=ARTIFACT, level=level, field=field, message=message)
