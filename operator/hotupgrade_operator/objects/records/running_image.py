"""The annotations that say which image a pod runs, so that a backup has that too.

With scope Path, the pod's spec keeps its first image. admission/injection/restored_pod.py and
deploy/velero/resource-modifiers.yaml read them.
"""

from hotupgrade_operator.objects.kube.pod_spec import PodSpec
from hotupgrade_operator.objects.kube.pod_template import Container
from hotupgrade_operator.objects.workload import Workload

IMAGE = "hotupgrade.io/running-image"  # as the workload names it
PLACE = "hotupgrade.io/running-image-of"  # containers/INDEX: a JSON patch cannot search by name
INIT = "hotupgrade.io/running-image-of-init"  # names of init containers, with commas
ALL = (IMAGE, PLACE, INIT)


def annotations(
    pod: PodSpec, workload: Workload, app: Container, image: str
) -> dict[str, str | None]:
    """Returns a merge patch's annotations. An empty image removes them. `app` is the template's."""
    if not image:
        return dict.fromkeys(ALL)
    places = (f"containers/{at}" for at, each in enumerate(pod.containers) if each.name == app.name)
    init = (c.name for c in workload.spec.template.spec.init_containers if c.image == app.image)
    return {IMAGE: image, PLACE: next(places, None), INIT: ",".join(init) or None}
