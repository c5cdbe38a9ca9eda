"""Pure: whether the rolling update of `disable` would bring the version that serves now."""

from collections.abc import Iterable, Sequence

from hotupgrade_api.resource import LABEL_NAME, LABEL_REVISION
from hotupgrade_api.resource_status import Phase
from hotupgrade_api.revision import restart_of
from hotupgrade_kubectl.objects.hot_upgrade import HotUpgrade
from hotupgrade_kubectl.objects.pod import Pod
from hotupgrade_operator.for_plugin.failures import command
from hotupgrade_operator.for_plugin.objects import (
    HoldState,
    Object,
    Workload,
    data_version,
    follows_workload,
)
from hotupgrade_operator.for_plugin.statuses import ConditionType, Reason, revisions


def release_problem(workload: Workload, found: HotUpgrade | None, pods: Sequence[Pod]) -> str:
    """Empty if there is none. The hold is on the workload, so it counts without an operator."""
    hold, next_step = workload.hold, found.failure.next_step if found else "set another image"
    if found and found.is_halted:
        return f"the release has halted, and a version may have migrated the data; {next_step}"
    if hold.state is HoldState.FAILED or (found and _keeps_rejected_template(found)):
        what = hold.record.image if hold.record and not hold.has_good_image else "what was rejected"
        return f"the last release was rolled back, and new pods would get {what}; {next_step}"
    if workload.held or (found and _is_under_way(found)):
        wait = f"wait for its end: {command('status --wait', found.key)}" if found else next_step
        return f"a release is under way; {wait}"
    if found and (version := _named_version(found, pods)):
        return (
            f"new pods would run the program of their image, not version {version}: first roll out "
            "an image that has this version"
        )
    # A deletion or a restore of the HotUpgrade drops its status, but this stays on the workload.
    if (data := workload.data_version) and (newest := data.started or data.stable):
        return (
            f"version {newest.version or newest.revision} may have migrated the data, and new pods "
            "would run the program of their image: first roll out an image that has this version; "
            f"then remove the annotation {data_version.ANNOTATION}, if it is still there"
        )
    if found and (why := _other_image(workload, found)):
        return f"new pods would not get what serves now: {why}"
    return ""


def selector_problem(workload: Object, services: Iterable[Object], name: str) -> str:
    """Empty if nothing needs a label that only the pods of an enabled workload have."""
    selector = workload["spec"].get("selector") or {}
    keys = [each.get("key") for each in selector.get("matchExpressions") or []]
    if LABEL_NAME in (*(selector.get("matchLabels") or {}), *keys):
        return (
            f"its selector has the label {LABEL_NAME}, and cannot be changed: create the workload "
            "again without that label"
        )
    for service in services:
        meta, selects = service["metadata"], service.get("spec", {}).get("selector") or {}
        lost = f"Service {meta['name']} would lose all pods, because it selects the label"
        if selects.get(LABEL_NAME) == name:
            return f"{lost} {LABEL_NAME}: first let it select another one"
        if LABEL_REVISION in selects and (meta.get("labels") or {}).get(LABEL_NAME) == name:
            return f"{lost} {LABEL_REVISION}: wait until the operator has restored it"
    return ""


def _keeps_rejected_template(found: HotUpgrade) -> bool:
    """A named version is not in the pod template, but the configuration of its restart is."""
    status = found.status
    is_in_template = follows_workload(found.spec.artifact) or restart_of(status.rejected_revision)
    return status.phase in (Phase.ABORTED, Phase.ROLLING_BACK) and bool(is_in_template)


def _is_under_way(found: HotUpgrade) -> bool:
    status = found.status
    is_open = status.update_revision not in ("", status.stable_revision)
    is_superseded = any(each.reason == Reason.SUPERSEDED for each in status.conditions)
    return status.phase == Phase.ROLLING_BACK or (is_open and not is_superseded)


def _other_image(workload: Workload, found: HotUpgrade) -> str:
    """A restored pod may have a newer image than the template, and data to match. The same reason
    for a workload that replaces no pods is harmless, because `disable` replaces none either."""
    ready = (each for each in found.status.conditions if each.type == ConditionType.READY)
    kept = (each.message for each in ready if each.reason == Reason.PODS_NOT_REPLACED)
    return "" if workload.unrollable else next(kept, "")


def _named_version(found: HotUpgrade, pods: Sequence[Pod]) -> str:
    """Pods that are missing or pending do not tell which version has the data."""
    status = found.status
    running = {pod.revision for pod in pods if pod.revision} or {status.stable_revision}
    return revisions.named_version(status, {*running, status.data_revision})
