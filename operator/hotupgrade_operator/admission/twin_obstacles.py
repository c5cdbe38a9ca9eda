"""Why a pod cannot have a twin. It is then injected without one, and gets rolling updates."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from hotupgrade_api.handoff import Handoff
from hotupgrade_api.twin import twin_name
from hotupgrade_operator.admission import twin_resources
from hotupgrade_operator.kube.limit_range import Range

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
    if handoff is not None and handoff.signal is not None:
        return (
            "in mode Signal the app starts its successor itself, in its own container: "
            "spec.handoff.mode must be Transparent or Activation"
        )
    name = twin_name(container)
    if any(each["name"] == name for each in (*spec["containers"], *spec["initContainers"])):
        return f"the twin's name {name} is that of another container: rename one of the two"
    app = next(each for each in spec["containers"] if each["name"] == container)
    if why := next(_of_container(app), ""):
        return f"container {container} {why}"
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


def _of_container(app: Object) -> Iterator[str]:
    resources, hooks = app.get("resources") or {}, app.get("lifecycle") or {}
    for name in (*(resources.get("limits") or {}), *(resources.get("requests") or {})):
        if name.startswith("hugepages-") or "/" in name:
            yield f"has {name}, which two containers cannot share: use scope Path"
    if resources.get("claims"):
        yield "has resources.claims, whose devices two processes may not share: use scope Path"
    for probe in ("readinessProbe", "startupProbe"):
        if "exec" in (app.get(probe) or {}):
            yield (
                f"has a {probe} of kind exec, which cannot run while the container restarts: it "
                "must be httpGet, tcpSocket or grpc"
            )
    if hooks.get("postStart"):
        yield (
            "has a postStart hook, which would run before the app starts there: move it into the "
            "container's command"
        )
    if "httpGet" in (hooks.get("preStop") or {}):
        yield (
            "has a preStop hook of kind httpGet, which would reach the new process during an "
            "upgrade: it must be exec or sleep"
        )
    if any(r.get("action") == "RestartAllContainers" for r in app.get("restartPolicyRules") or []):
        yield "restarts all containers when it ends, as an upgrade makes it do: remove that rule"
