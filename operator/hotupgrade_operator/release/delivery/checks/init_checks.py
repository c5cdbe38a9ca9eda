"""Checks that the init containers with the app's image can run again as the kubelet would run them.

They run as ephemeral containers, for which the API has no resources and no subPath.
"""

from collections.abc import Iterator

from hotupgrade_api.artifact import is_whole_image
from hotupgrade_operator.objects.app_init_containers import Reruns
from hotupgrade_operator.objects.kube.pod_template import Container, InitContainer
from hotupgrade_operator.objects.kube.quantity import parse_quantity
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.delivery.checks.overlap_checks import allocated_devices
from hotupgrade_operator.release.model.delivery import Finding
from hotupgrade_operator.release.model.image_source import repository_of

ONLY_IN_NEW_POD = "so it runs only in a new pod"


def shared_volumes(facts: Facts) -> Iterator[Finding]:
    for init, mount in facts.reruns.shared_mounts()[:1]:
        field = f"{init.path}.volumeMounts[name={mount.name}]"
        why = "is written while the old process would use it"
        yield Finding(field, why, "set readOnly there if it only reads")


def not_allowed(facts: Facts) -> Iterator[Finding]:
    for init in () if facts.can_change_images else facts.reruns.containers:
        remedy = "install the chart with images.whole: true to run it in the running pods"
        yield Finding(init.path, f"has the app's image, {ONLY_IN_NEW_POD}", remedy)


def cannot_run(facts: Facts) -> Iterator[Finding]:
    reruns = facts.reruns
    is_open = facts.changes_image and not facts.workload.held  # such a change is not held
    for each in facts.pod.init_containers if is_open else ():
        if each.is_sidecar and each.image and each.image == facts.app.image:
            why = "makes it a sidecar, which gets the app's new image only in a new pod"
            yield Finding(f"{each.path}.restartPolicy", why)
    for init in reruns.containers:
        yield from _own_fields(init)
        yield from _volumes(reruns, init)


def other_repository(facts: Facts) -> Iterator[Finding]:
    """The chart's admission-images.yaml would refuse the container, perhaps only after the stop.
    The webhook still holds such a change, because only the hold has the former image."""
    hold = None if facts.changed else facts.workload.hold.record
    if hold and (before := repository_of(hold.good_image)) != repository_of(facts.app.image):
        for init in facts.reruns.containers:
            yield Finding(
                f"{init.path}.image", f"is not of the repository {before}, {ONLY_IN_NEW_POD}"
            )


def memory(facts: Facts) -> Iterator[Finding]:
    """An init container gets the rest of the pod's limit, or the twin's share."""
    spec = facts.pod
    limits = {each.name: _memory_limit(each) for each in (*spec.containers, *spec.init_containers)}
    if not all(limits.values()):
        return  # the pod has no memory limit
    for init in facts.reruns.containers:
        spare = limits[facts.app.name] - limits[init.name]
        if spare < 0 or (spare == 0 and not is_whole_image(facts.spec.artifact)):
            why = "leaves no room for the old process in the pod's limit"
            remedy = "set it below the app's limit, or spec.handoff.overlap to Never"
            yield Finding(f"{init.path}.resources.limits[memory]", why, remedy)


def _own_fields(init: InitContainer) -> Iterator[Finding]:
    path = init.path
    for field in (*allocated_devices(init), *(["volumeDevices"] if init.volume_devices else [])):
        yield Finding(f"{path}.{field}", f"is a device, {ONLY_IN_NEW_POD}")
    for mount in init.volume_mounts:
        if mount.sub_path or mount.sub_path_expr:
            field = f"{path}.volumeMounts[name={mount.name}].subPath{'Expr' * (not mount.sub_path)}"
            yield Finding(field, f"is set, {ONLY_IN_NEW_POD}", "mount the whole volume there")
    for variable in init.env:
        ref = variable.value_from and variable.value_from.resource_field_ref
        if ref and not ref.container_name:
            field = f"{path}.env[name={variable.name}].valueFrom.resourceFieldRef.containerName"
            yield Finding(field, f"is not set, {ONLY_IN_NEW_POD}", f"set it to {init.name}")


def _volumes(reruns: Reruns, init: InitContainer) -> Iterator[Finding]:
    """Finds volumes that prevent a second run of the init container. No other container starts
    again, and an emptyDir is emptied before the run."""
    spec = reruns.workload.template.spec
    others = [c for c in (*spec.init_containers, *spec.containers) if c.name != reruns.app.name]
    before = [c.name for c in others[: others.index(init)] if not c.is_sidecar]
    for mount, source in reruns.written_mounts(init):
        field = f"{init.path}.volumeMounts[name={mount.name}]"
        if source.kind in ("ephemeral", "gitRepo"):
            yield Finding(field, f"is of kind {source.kind}, {ONLY_IN_NEW_POD}")
        if mount.name in reruns.app.volumes_of_variables:
            why = "has variables of the app (fileKeyRef), which a running container does not get"
            yield Finding(field, why)
        for other in others:
            is_done = other.name in before and source.kind != "emptyDir"
            uses = any(each.name == mount.name for each in other.volume_mounts)
            uses = uses or mount.name in other.volumes_of_variables
            if uses and not is_done and other.name not in reruns.names:
                why = f"is shared with container {other.name}, which would not start again"
                yield Finding(field, why)
        for own in reruns.mounts_of_app(mount) if source.kind == "emptyDir" else ():
            if own.sub_path_expr or "/" in own.sub_path or own.sub_path == ".":
                field = f"{reruns.app.path}.volumeMounts[mountPath={own.mount_path}]"
                why = f"mounts a part of a volume that init container {init.name} fills"
                yield Finding(field, why, "its subPath must be a plain name")


def _memory_limit(container: Container) -> int:
    """Returns the memory limit in bytes, or 0 if the container has none."""
    try:
        return int(parse_quantity(container.resources.limits.get("memory", 0)))
    except ValueError:
        return 0
