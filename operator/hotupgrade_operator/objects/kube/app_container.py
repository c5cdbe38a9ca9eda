"""Which container of a pod is the app, the one that is upgraded. Nothing else decides that.

A running pod keeps the answer of its injection: InjectionRecord.container.
"""

from collections.abc import Sequence

from hotupgrade_operator.objects.kube import service_mesh


def app_container(names: Sequence[str], wanted: str) -> str:
    """The container's name; empty if `wanted` must be set, or names none of the containers.

    names: of the pod's containers. wanted: spec.container of the HotUpgrade; may be empty if there
    is one container besides the proxies of service meshes.
    """
    if wanted:
        return wanted if wanted in names else ""
    candidates = [name for name in names if name not in service_mesh.PROXIES]
    return candidates[0] if len(candidates) == 1 else ""
