"""Backs a story's namespace up and restores it as another, as Velero and a person do."""

from collections.abc import Callable

from hotupgrade_operator.admission.injection.restored_pod import named_version
from hotupgrade_operator.objects.records.injection_record import record_of
from tests.cluster.api import ApiUnreachable
from tests.e2e.cluster import Object
from tests.stories.stage import Site
from tests.worlds.velero import HAS_EPHEMERAL, RESTORE_WEBHOOK, from_backup, modified

# In the order in which Velero restores them.
BACKED_UP = (
    *("Pod", "ReplicaSet", "ControllerRevision"),
    *("DaemonSet", "Deployment", "HotUpgrade", "StatefulSet"),
)


def restore(source: Site, target: Site, note: Callable[[str], None]) -> None:
    """The volumes are copied first, so that no data is newer than the objects."""
    target.copy_volumes(source)
    backup = [
        from_backup({**each, "kind": kind})
        for kind in BACKED_UP
        for each in source.list(kind.lower())
        if "deletionTimestamp" not in each["metadata"]
    ]
    for each in backup:
        try:
            target.create(each)
        except (AssertionError, ApiUnreachable) as error:
            if HAS_EPHEMERAL in str(error):  # no webhook has answered
                _restore_with_modifier(target, each, note)
            elif RESTORE_WEBHOOK not in str(error):
                raise


def unprepared_pods(site: Site) -> list[str]:
    """Names the pods that lack their named version, because no webhook answered at the restore."""
    return [
        pod["metadata"]["name"]
        for pod in site.list("pod")
        if (named := named_version(pod)) and named.revision != record_of(pod).revision
    ]


def has_failed_to_boot(site: Site, name: str) -> bool:
    pods = (pod for pod in site.list("pod") if pod["metadata"]["name"] == name)
    every = (each for pod in pods for each in pod["status"].get("initContainerStatuses", ()))
    return any(each["restartCount"] for each in every)


def _restore_with_modifier(site: Site, pod: Object, note: Callable[[str], None]) -> None:
    """If the modifier gives the pod another image, the person must replace it (docs/backup.md).
    They leave such a pod to its workload at once."""
    name, changed = pod["metadata"]["name"], modified(pod)
    pairs = zip(pod["spec"]["containers"], changed["spec"]["containers"], strict=True)
    if all(old["image"].startswith(new["image"]) for old, new in pairs):  # a digest may follow
        note(f"a person restores {name} with the modifier")
        site.create(changed)
    else:
        note(f"{name} is not restored")
