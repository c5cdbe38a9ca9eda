"""Chooses the UID of boot and agent, so that the app cannot act as the agent.

Their files are readable by everyone, so any user but root will do. But in a pod whose containers
see each other's processes, a container with the same UID could read the agent's token and write to
the store through /proc/PID/root (proc(5)). There, boot and agent need a UID of their own.
"""

from collections.abc import Iterator
from itertools import count

from hotupgrade_operator.objects.kube.resource import Object

IMAGE_UID = 65532  # the agent's image has it, and so have many others
# Rarely used by images or hosts: https://systemd.io/UIDS-GIDS/. Below 65536, the end of a pod's
# user namespace.
RARE_UID = 60944


def run_as_user(spec: Object) -> int | None:
    """Chooses from the spec without boot and agent. None leaves the UID to the pod or the image:
    OpenShift's restricted-v2 refuses a pod that names one outside of its namespace's range."""
    if spec.get("shareProcessNamespace") or spec.get("hostPID"):
        return _unused_uid([*_uids(spec)])
    return IMAGE_UID if _uid(spec) == 0 else None


def _unused_uid(uids: list[int | None]) -> int:
    """Returns a UID that no container has; None in `uids` means that an image decides. If every
    container names one, as on OpenShift, the next number is in the allowed range too."""
    used = {uid for uid in uids if uid}
    first = min(used) + 1 if used and None not in uids else RARE_UID
    return next(uid for uid in count(first) if uid not in used)


def _uids(spec: Object) -> Iterator[int | None]:
    for container in [*spec["containers"], *(spec.get("initContainers") or [])]:
        own = _uid(container)
        yield _uid(spec) if own is None else own


def _uid(part: Object) -> int | None:
    uid: int | None = (part.get("securityContext") or {}).get("runAsUser")
    return uid
