"""What can go wrong while the image of a Deployment is followed."""

import json
import tarfile
from dataclasses import replace

import pytest

from tests.cluster import versions as pinned
from tests.cluster.images import debian
from tests.cluster.images.artifacts import NGINX_PATH, artifact, other_version
from tests.cluster.images.layer import Entry, program
from tests.e2e import manifests
from tests.e2e.agent import generations
from tests.e2e.app_images import WITH_LOGIN, from_image
from tests.e2e.cluster import Cluster
from tests.e2e.followed_image import (
    FOLLOWS,
    followed,
    is_held,
    raw,
    rolled_out,
    set_image,
    versions,
)
from tests.e2e.leader import kill_leader
from tests.e2e.load import Load
from tests.e2e.manifests import GO, NGINX, Options
from tests.e2e.namespace import Namespace
from tests.e2e.prometheus import UPGRADED_PODS, Prometheus, analysed
from tests.e2e.registry import PULL_SECRET, Registry, pull_secret
from tests.e2e.workload import Workload, response

pytestmark = pytest.mark.long

LIBRARY = "libz.so.1"


def test_the_upgrade_happens_once_if_the_leader_is_killed_at_each_step(
    namespace: Namespace, images: Registry, cluster: Cluster
) -> None:
    first, second = images.push("follow-1", "v2"), images.push("follow-2", "v4")
    workload = followed(namespace, first)
    before = workload.pods()
    load = Load(namespace, "web")
    namespace.kubectl("set", "image", "deployment/web", f"web={second}")
    steps = {
        "the rollout is held": lambda: bool(observed_hold_state(namespace)),
        "the tag is resolved": lambda: observed_hold_state(namespace) == "Upgrading",
        "a pod runs the new version": lambda: "v4" in versions(namespace),
        "the ReplicaSet of the pods has the new image": lambda: is_adopted(namespace, second),
    }
    for step, reached in steps.items():
        namespace.until(step, reached)
        namespace.until("a leader to kill", lambda: kill_leader(cluster))
    namespace.until("the hold ends", lambda: not is_held(namespace))
    rolled_out(namespace)
    workload.until_ready("Upgraded")
    report = load.stop()
    after = workload.pods()
    assert [pod.identity for pod in after] == [pod.identity for pod in before]
    assert versions(namespace) == {"v4"}
    # The first process generation runs the program of the pod's own image.
    assert [max(g.number for g in generations(pod, cluster)) for pod in after] == [2, 2]
    assert report.failed == 0, report


def observed_hold_state(namespace: Namespace) -> str:
    """Empty until the controller has reacted to it."""
    found = namespace.get("deployment", "web")
    meta = found["metadata"]
    is_observed = found["status"]["observedGeneration"] == meta["generation"]
    return meta["annotations"].get("hotupgrade.io/hold-state", "") if is_observed else ""


def is_adopted(namespace: Namespace, image: str) -> bool:
    """The operator writes the image into the ReplicaSet just before it ends the hold."""
    found = namespace.cluster.list("replicaset", namespace.name, "app=web")
    templates = [each["spec"]["template"] for each in found if each["spec"]["replicas"]]
    return any(image == c["image"] for each in templates for c in each["spec"]["containers"])


def test_a_failed_version_stays_held_until_the_old_image_is_set(
    namespace: Namespace, images: Registry, prometheus: Prometheus
) -> None:
    first, second = images.push("follow-1", "v2"), images.push("follow-2", "v4")
    bad = images.push("follow-exits", "exit")
    workload = followed(namespace, first)
    before = [pod.identity for pod in workload.pods()]
    load = Load(namespace, "web")
    fail_and_go_back(workload, bad, "ProcessExited", first)
    namespace.apply(
        analysed(workload.hot_upgrade(FOLLOWS), prometheus, UPGRADED_PODS, "result < 1")
    )
    workload.until_ready("Upgraded")
    fail_and_go_back(workload, second, "AnalysisFailed", first)
    report = load.stop()
    assert [pod.identity for pod in workload.pods()] == before
    assert report.failed == 0, report


def fail_and_go_back(workload: Workload, image: str, reason: str, old: str) -> None:
    namespace = workload.namespace
    namespace.kubectl("set", "image", "deployment/web", f"web={image}")
    workload.until_ready(reason)
    assert is_held(namespace)
    assert versions(namespace) == {"v2"}
    set_image(namespace, old)
    workload.until_ready("Upgraded")
    assert versions(namespace) == {"v2"}


@pytest.mark.usefixtures("real_back_off")
@pytest.mark.parametrize("reason", ["CrashLoopBackOff", "ImagePullBackOff"])
def test_an_image_that_fixes_pods_of_which_none_serves_is_rolled_out(
    reason: str, namespace: Namespace, images: Registry
) -> None:
    good, crashes = images.push("follow-2", "v4"), images.push("follow-exits", "exit")
    bad = crashes if reason == "CrashLoopBackOff" else f"{good}-missing"
    options = Options(replicas=2, max_concurrent=2, pull_secrets=(PULL_SECRET,))
    server = replace(GO, image=bad)
    namespace.apply(
        pull_secret(),
        manifests.hot_upgrade("web", server, options, FOLLOWS),
        manifests.deployment("web", server, options),
    )
    namespace.until(reason, lambda: reason in json.dumps(raw(namespace)))
    set_image(namespace, good)
    assert {response(pod) for pod in namespace.pods("web") if pod.ready} == {"v4"}


def test_an_image_with_another_library_is_refused_hot_and_rolled_out_if_it_is_followed(
    namespace: Namespace, images: Registry
) -> None:
    old, new = pinned.NGINX, other_version(pinned.NGINX)
    files = [program(NGINX_PATH, artifact("nginx").file), other_library()]
    ref = images.push_files("other-library", files, (debian.nginx(),))
    namespace.apply(pull_secret())
    workload = Workload(namespace, "web", NGINX, WITH_LOGIN)
    before = workload.pods()
    namespace.apply(workload.hot_upgrade(from_image(ref)))
    assert f"{LIBRARY} differs" in workload.until_ready("OtherLibraries").message
    assert [response(pod) for pod in workload.pods()] == [old, old]

    workload.upgrade(FOLLOWS)
    assert [pod.identity for pod in workload.pods()] == [pod.identity for pod in before]
    set_image(namespace, ref)
    workload.until_ready("Upgraded")
    after = workload.until_pods_are_ready(2)
    assert [response(pod) for pod in after] == [new, new]
    assert not {pod.uid for pod in after} & {pod.uid for pod in before}
    namespace.until_event("web", "RequiresRestart", f"{LIBRARY} differs")


def other_library() -> Entry:
    """One of nginx' libraries with another digest. It works as before."""
    with tarfile.open(debian.nginx().file) as tar:
        path = next(name for name in tar.getnames() if name.endswith(f"/{LIBRARY}"))
        library = tar.extractfile(path)
        assert library is not None
        return Entry(path.removeprefix("./"), library.read() + b"\0")
