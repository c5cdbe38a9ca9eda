"""Ways to bring a new version to the pods of a Deployment."""

import math
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from functools import partial

from bench.releases.cases import PODS, ROLLING, SURGE
from bench.releases.versions import Version
from hotupgrade_api.artifact import OciScope
from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_kubectl.enable import enabling
from tests.e2e import manifests
from tests.e2e.cluster import WAIT_SECONDS, Object
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import Namespace
from tests.e2e.pipeline import RELEASE_SECONDS, Pipeline
from tests.e2e.pod import Pod
from tests.e2e.registry import PULL_SECRET

PRE_STOP_SECONDS = 5
OUT_OF_SERVICE_SECONDS = 1  # for kube-proxy to learn that a pod is not ready
POLL_SECONDS = 0.02
GATE = "example.com/in-place"
# What a user writes by hand, besides the artifact.
MINIMAL: Object = {
    "workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
    "handoff": {"overlap": "Auto"},
}


@dataclass(frozen=True)
class Change:
    """begin: does not start kubectl, because that time would be measured. finish: returns when the
    release is complete. Old processes that were kept end PRE_STOP_SECONDS later."""

    begin: Callable[[], None]
    finish: Callable[[], None]


@dataclass(frozen=True)
class Way:
    """prepare: creates the workload. stage: publishes a version, which no pod gets yet.
    until_green: waits as a pipeline does."""

    prepare: Callable[[Namespace, Object], None]
    stage: Callable[[Namespace, Version], Change]
    until_green: Callable[[Namespace], None] = lambda found: Pipeline(found).until_rolled_out()
    follows_image: bool = False


def deployment(image: str, pods: int = PODS) -> Object:
    """With a readiness probe each second, and without a HotUpgrade."""
    options = Options(replicas=pods, pull_secrets=(PULL_SECRET,))
    made = manifests.deployment("web", replace(GO, image=image), options)
    template = made["spec"]["template"]
    del template["metadata"]["labels"][LABEL_NAME]
    template["spec"]["terminationGracePeriodSeconds"] = 30
    return made


def app(workload: Object) -> Object:
    container: Object = workload["spec"]["template"]["spec"]["containers"][0]
    return container


def scale(namespace: Namespace, replicas: int) -> float:
    """Returns the seconds until there are only so many pods, and they are ready."""
    began = time.monotonic()
    namespace.cluster.patch("deployment", namespace.name, "web", {"spec": {"replicas": replicas}})
    while time.monotonic() - began < WAIT_SECONDS:
        pods = map(Pod.of, namespace.cluster.list("pod", namespace.name, "app=web"))
        if [pod.ready for pod in pods] == [True] * replicas:
            return time.monotonic() - began
        time.sleep(POLL_SECONDS)
    raise SystemExit(f"{namespace.name} does not have {replicas} ready pods")


def _strategy(surge: str) -> Object:
    return {"strategy": {"rollingUpdate": {"maxSurge": surge, "maxUnavailable": 0}}}


def _create(namespace: Namespace, workload: Object) -> None:
    """Tuned for a rolling update that fails no request."""
    workload["spec"] |= _strategy("25%")
    app(workload)["lifecycle"] = {"preStop": {"sleep": {"seconds": PRE_STOP_SECONDS}}}
    namespace.apply(workload)
    Pipeline(namespace).until_rolled_out()


def _set_image(namespace: Namespace, image: str, **spec: Object) -> None:
    spec["template"] = {"spec": {"containers": [{"name": "web", "image": image}]}}
    namespace.cluster.patch("deployment", namespace.name, "web", {"spec": spec})


def _roll(surge: str, namespace: Namespace, version: Version) -> Change:
    def only_new_pods() -> bool:
        pods = namespace.cluster.list("pod", namespace.name, "app=web")
        return all(pod["spec"]["containers"][0]["image"] == image for pod in pods)

    def finish() -> None:
        namespace.until("the old pods are gone", only_new_pods, RELEASE_SECONDS)

    image = version.as_image()
    return Change(partial(_set_image, namespace, image, **_strategy(surge)), finish)


def _prepare_hot(more: Object, namespace: Namespace, workload: Object) -> None:
    hot_upgrade = enabling.new_hot_upgrade("web", namespace.name, MINIMAL | more, {})
    Pipeline(namespace).apply_hot_upgrade(hot_upgrade)
    _create(namespace, enabling.with_name_label(workload, "web"))
    namespace.until_condition("web", "Ready", "Upgraded")


def _follows(**oci: str) -> Object:
    """Without a scope, as in the manual, the pods get only the program's file."""
    return {"artifact": {"source": {"oci": oci}}}


def _prepare_without_command(namespace: Namespace, workload: Object) -> None:
    """As most charts: the operator must learn the command of each image."""
    container = app(workload)
    container["args"] = [*container.pop("command")[1:], *container.get("args", ())]
    _prepare_hot(_follows(), namespace, workload)


def _name_binary(namespace: Namespace, version: Version) -> Change:
    change = {"spec": {"artifact": version.as_artifact()}}
    begin = partial(namespace.cluster.patch, "hotupgrade", namespace.name, "web", change)
    return Change(begin, partial(_end_window, namespace, version.name))


def follow_image(namespace: Namespace, image: str) -> Change:
    tag = image.rpartition(":")[2]
    return Change(partial(_set_image, namespace, image), partial(_end_window, namespace, tag))


def _push_and_follow(namespace: Namespace, version: Version) -> Change:
    return follow_image(namespace, version.as_image())


def _end_window(namespace: Namespace, version: str) -> None:
    """Promotes, because waiting for the window would only make the run longer."""

    def is_stable() -> bool:
        return namespace.status("web").stable_name.rpartition(":")[2] == version

    def has_switched() -> bool:
        status = namespace.status("web")
        return is_stable() or bool(status.window_started_at and status.wait_ends_at)

    namespace.until("every pod has switched", has_switched, RELEASE_SECONDS)
    if not is_stable():
        namespace.request("web", "promote")
    namespace.until("the version is stable", is_stable, RELEASE_SECONDS)
    namespace.until_condition("web", "Ready", "Upgraded")
    Pipeline(namespace).until_rolled_out()


def _until_ready(namespace: Namespace) -> None:
    """The two commands of the manual."""
    wait = partial(namespace.kubectl, "wait", "hotupgrade/web")
    wait("--for=condition=Finished", f"--timeout={RELEASE_SECONDS:g}s")
    wait("--for=condition=Ready", "--timeout=0")


def _prepare_in_place(namespace: Namespace, workload: Object) -> None:
    workload["spec"]["template"]["spec"]["readinessGates"] = [{"conditionType": GATE}]
    namespace.apply(workload)
    pods = workload["spec"]["replicas"]
    namespace.until("every pod exists", lambda: len(namespace.pods("web")) == pods)
    for pod in namespace.pods("web"):
        _set_gate(namespace, pod, "True")
    Pipeline(namespace).until_rolled_out()


def _change_in_place(namespace: Namespace, version: Version) -> Change:
    """As OpenKruise does: a pod leaves the Service, and the kubelet restarts its container."""

    def one(pod: Pod) -> None:
        def restarted() -> bool:
            raw = namespace.cluster.get("pod", namespace.name, pod.name) or {}
            (app,) = raw["status"]["containerStatuses"]
            return bool(app["restartCount"] > pod.restarts and app["ready"])

        _set_gate(namespace, pod, "False")
        namespace.until("the pod is not ready", lambda: not namespace.pod(pod.name).ready)
        time.sleep(OUT_OF_SERVICE_SECONDS)
        change = {"spec": {"containers": [{"name": "web", "image": image}]}}
        namespace.cluster.patch("pod", namespace.name, pod.name, change)
        namespace.until("the container has restarted", restarted, RELEASE_SECONDS)
        _set_gate(namespace, pod, "True")
        namespace.until("the pod is ready", lambda: namespace.pod(pod.name).ready)

    def every_pod() -> None:
        with ThreadPoolExecutor(math.ceil(len(pods) / 4)) as pool:  # 25 %, as in the other ways
            list(pool.map(one, pods))

    image, pods = version.as_image(), namespace.pods("web")
    return Change(every_pod, lambda: None)


def _set_gate(namespace: Namespace, pod: Pod, status: str) -> None:
    change = {"status": {"conditions": [{"type": GATE, "status": status}]}}
    namespace.cluster.patch("pod", namespace.name, f"{pod.name}/status", change)


def _following(prepare: Callable[[Namespace, Object], None]) -> Way:
    return Way(prepare, _push_and_follow, follows_image=True)


WAYS = {
    ROLLING: Way(_create, partial(_roll, "25%")),
    SURGE: Way(_create, partial(_roll, "100%")),
    "in-place": Way(_prepare_in_place, _change_in_place),
    "binary": Way(partial(_prepare_hot, {}), _name_binary, _until_ready),
    "path": _following(partial(_prepare_hot, _follows())),
    "no-command": _following(_prepare_without_command),
    "image": _following(partial(_prepare_hot, _follows(scope=OciScope.IMAGE.value))),
}
