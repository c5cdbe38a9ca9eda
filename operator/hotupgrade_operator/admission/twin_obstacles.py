"""Why a pod cannot have a twin. It is then injected without one, and gets rolling updates."""

from dataclasses import dataclass
from typing import Any

import msgspec

from hotupgrade_api.handoff import Handoff
from hotupgrade_api.twin import twin_name
from hotupgrade_operator.admission import twin_resources
from hotupgrade_operator.delivery import workload
from hotupgrade_operator.delivery.way import Facts
from hotupgrade_operator.kube.limit_range import Range
from hotupgrade_operator.kube.pod_template import PodTemplate
from hotupgrade_operator.kube.workload import Workload
from hotupgrade_operator.model.observation import UNREAD

Object = dict[str, Any]
Version = tuple[int, int]

RESIZES_WHOLE_PODS: Version = (1, 36)  # InPlacePodLevelResourcesVerticalScaling is on by default


@dataclass(frozen=True)
class TwinSupport:
    """What the cluster allows."""

    enabled: bool = True  # the chart's images.whole
    kubernetes: Version | None = RESIZES_WHOLE_PODS  # None: it could not be read
    limit_ranges: tuple[Range, ...] = ()


def why_no_twin(spec: Object, container: str, handoff: Handoff | None, support: TwinSupport) -> str:
    """The first reason, with what would be right; empty if the pod can have a twin. spec: of the
    injected pod, without a twin. container: the name of the app's."""
    if not support.enabled:
        return "the operator may not change the images of pods: set images.whole in its chart"
    if why := _of_table(spec, container, handoff or Handoff()):
        return why
    name = twin_name(container)
    if any(each["name"] == name for each in (*spec["containers"], *spec["initContainers"])):
        return f"the twin's name {name} is that of another container: rename one of the two"
    app = next(each for each in spec["containers"] if each["name"] == container)
    resources = twin_resources.allocate(spec, app, support.limit_ranges)
    if resources.of_pod or spec.get("resources"):
        if support.kubernetes is None:
            return "cannot read the version of Kubernetes: a new pod may get a twin"
        if support.kubernetes < RESIZES_WHOLE_PODS:
            return (
                "Kubernetes before 1.36 cannot give the twin CPU in a pod that is Guaranteed or "
                "has spec.resources: upgrade it, or use a Burstable pod without spec.resources"
            )
    return twin_resources.why_too_large(spec, resources, support.limit_ranges)


def _of_table(spec: Object, container: str, handoff: Handoff) -> str:
    """Only obstacles that no edit of the HotUpgrade removes. The twin needs the postStart hook."""
    wanted = msgspec.structs.replace(UNREAD, container=container, handoff=handoff)
    template = msgspec.convert({"template": {"spec": spec}}, PodTemplate)
    facts = Facts(wanted, Workload(template=template))
    return next((each.text for each in (*workload.twin(facts), *workload.post_start(facts))), "")
