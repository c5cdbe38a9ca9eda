"""Ways to bring a new image to the pods of a Deployment."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from functools import partial

from hotupgrade_api.artifact import OciScope
from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_kubectl.lint import enabling
from tests.e2e import manifests
from tests.e2e.cluster import Object
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import Namespace
from tests.e2e.pipeline import RELEASE_SECONDS, Pipeline
from tests.e2e.pod import Pod
from tests.e2e.registry import PULL_SECRET, pull_secret

PODS = 6
AT_A_TIME = 2  # 25 %, rounded up, as in the other ways
PRE_STOP_SECONDS = 5
OUT_OF_SERVICE_SECONDS = 1  # for kube-proxy to learn that a pod is not ready
GATE = "example.com/in-place"


@dataclass(frozen=True)
class Way:
    """prepare: creates the workload. change: brings an image, and returns when all is over."""

    name: str
    prepare: Callable[[Namespace, Object], None]
    change: Callable[[Namespace, str], None]


def deployment(image: str) -> Object:
    """With a readiness probe each second, and without a HotUpgrade."""
    options = Options(replicas=PODS, pull_secrets=(PULL_SECRET,))
    made = manifests.deployment("web", replace(GO, image=image), options)
    template = made["spec"]["template"]
    del template["metadata"]["labels"][LABEL_NAME]
    template["spec"]["terminationGracePeriodSeconds"] = 30
    return made


def _create(namespace: Namespace, workload: Object) -> None:
    namespace.apply(pull_secret(), manifests.service("web"), workload)


def _set_image(namespace: Namespace, image: str) -> None:
    """Does not start kubectl, as Pipeline.set_image does, because that time would be measured."""
    template = {"spec": {"containers": [{"name": "web", "image": image}]}}
    namespace.cluster.patch("deployment", namespace.name, "web", {"spec": {"template": template}})


def deploy(namespace: Namespace, image: str) -> None:
    """As a pipeline does."""
    _set_image(namespace, image)
    Pipeline(namespace).until_rolled_out()


def _prepare_rolling(surge: str, namespace: Namespace, workload: Object) -> None:
    workload["spec"]["strategy"] = {"rollingUpdate": {"maxSurge": surge, "maxUnavailable": 0}}
    (app,) = workload["spec"]["template"]["spec"]["containers"]
    app["lifecycle"] = {"preStop": {"sleep": {"seconds": PRE_STOP_SECONDS}}}
    _create(namespace, workload)
    Pipeline(namespace).until_rolled_out()


def _roll(namespace: Namespace, image: str) -> None:
    def only_new_pods() -> bool:
        pods = namespace.cluster.list("pod", namespace.name)
        return all(pod["spec"]["containers"][0]["image"] == image for pod in pods)

    _set_image(namespace, image)
    namespace.until("the old pods are gone", only_new_pods, RELEASE_SECONDS)


def _prepare_hot(scope: OciScope, namespace: Namespace, workload: Object) -> None:
    spec = enabling.new_spec("Deployment", "web")
    spec["artifact"] = enabling.with_scope(spec["artifact"], scope)
    Pipeline(namespace).apply_hot_upgrade(enabling.new_hot_upgrade("web", namespace.name, spec, {}))
    _create(namespace, enabling.labelled(workload, "web"))
    Pipeline(namespace).until_rolled_out()
    namespace.until_condition("web", "Ready", "Upgraded")


def _prepare_without_command(namespace: Namespace, workload: Object) -> None:
    """As most charts: the operator must learn the command of each image."""
    (app,) = workload["spec"]["template"]["spec"]["containers"]
    app["args"] = [*app.pop("command")[1:], *app.get("args", ())]
    _prepare_hot(OciScope.PATH, namespace, workload)


def _upgrade_hot(namespace: Namespace, image: str) -> None:
    def in_window() -> bool:
        status = namespace.status("web")
        return status.image.ref == image and bool(status.window_started_at and status.wait_ends_at)

    def upgraded() -> bool:
        ready = namespace.condition("web", "Ready")
        return ready is not None and ready.reason == "Upgraded"

    _set_image(namespace, image)
    namespace.until("every pod has flipped", in_window, RELEASE_SECONDS)
    # The old version answers no more. Waiting for the window would only make the run longer.
    namespace.request("web", "promote")
    namespace.until("the pods are upgraded", upgraded, RELEASE_SECONDS)
    Pipeline(namespace).until_rolled_out()


def _prepare_in_place(namespace: Namespace, workload: Object) -> None:
    workload["spec"]["template"]["spec"]["readinessGates"] = [{"conditionType": GATE}]
    _create(namespace, workload)
    namespace.until("every pod exists", lambda: len(namespace.pods("web")) == PODS)
    for pod in namespace.pods("web"):
        _set_gate(namespace, pod, "True")
    Pipeline(namespace).until_rolled_out()


def _change_in_place(namespace: Namespace, image: str) -> None:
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

    with ThreadPoolExecutor(AT_A_TIME) as pool:
        list(pool.map(one, namespace.pods("web")))


def _set_gate(namespace: Namespace, pod: Pod, status: str) -> None:
    change = {"status": {"conditions": [{"type": GATE, "status": status}]}}
    namespace.cluster.patch("pod", namespace.name, f"{pod.name}/status", change)


WAYS = {
    "rolling": Way("rolling update", partial(_prepare_rolling, "25%"), _roll),
    "surge": Way("rolling update, maxSurge 100%", partial(_prepare_rolling, "100%"), _roll),
    "in-place": Way("image changed in place", _prepare_in_place, _change_in_place),
    "path": Way("HotUpgrade", partial(_prepare_hot, OciScope.PATH), _upgrade_hot),
    "no-command": Way("HotUpgrade, no command", _prepare_without_command, _upgrade_hot),
    "image": Way("HotUpgrade, scope Image", partial(_prepare_hot, OciScope.IMAGE), _upgrade_hot),
}
ROLLING = WAYS["rolling"]
