"""What can happen during an upgrade with scope Image."""

from functools import partial

import pytest

from tests.e2e.app_images import panicking_image
from tests.e2e.commands import plugin
from tests.e2e.followed_image import is_held
from tests.e2e.leader import kill_leader
from tests.e2e.load import Load
from tests.e2e.node import processes_of
from tests.e2e.whole_image import (
    assert_same_and_always_ready,
    containers,
    deployed,
    is_at_rest,
    release,
    set_image,
    until_rejected,
    until_upgraded,
)
from tests.e2e.workload import response

STEPS = ({"setWeight": 50}, {"analysis": {"metrics": ["use"]}}, {"pause": {}})
PROCESSES = {"process": {"warmUpSeconds": 0, "tolerancePercent": 10000}}
ANALYSIS = {"analysis": {"metrics": [{"name": "use", "provider": PROCESSES, "intervalSeconds": 2}]}}


def until_paused(namespace, pod):
    """Until the analysis has passed, and both versions answer."""
    namespace.until_condition("web", "Paused", "PauseStep")
    both = {"v2", "v4"}
    namespace.until("both answer", lambda: {response(pod) for _ in range(40)} == both)


def has_image(namespace, container, image):
    """The twin has its own tags, so it counts as changed if it has one."""
    found = containers(namespace)[container]["image"]
    return found.startswith(f"{image}@") or ":hotupgrade-" in found


@pytest.mark.long
def test_weights_analysis_and_a_warm_rollback_and_then_a_deleted_pod(namespace, images):
    first, second = release(images, "0", "v2"), release(images, "1", "v4")
    pod = deployed(namespace, first, spec=ANALYSIS, steps=STEPS)
    load = Load(namespace, "web")
    set_image(namespace, second)
    until_paused(namespace, pod)
    namespace.request("web", "abort")
    until_rejected(namespace, second)
    namespace.until("the twin is reset", lambda: is_at_rest(namespace))
    report = load.stop()
    assert {response(pod) for _ in range(20)} == {"v2"}
    assert containers(namespace)["web"]["status"]["restartCount"] == 0
    assert_same_and_always_ready(namespace, pod)
    assert report.failed == 0, report

    load = Load(namespace, "web")  # the analysis needs users
    namespace.request("web", "retry")
    until_paused(namespace, pod)
    namespace.kubectl("delete", "pod", pod.name)
    successor = namespace.ready_pod("web")
    until_paused(namespace, successor)
    namespace.request("web", "promote")
    until_upgraded(namespace)
    load.stop()
    assert response(successor) == "v4"
    assert containers(namespace)["web"]["image"].startswith(f"{second}@")


@pytest.mark.long
def test_operator_and_agent_are_killed_and_a_second_image_comes_in_the_middle(
    namespace, images, cluster
):
    first, second = release(images, "0", "v2"), release(images, "1", "v4")
    pod = deployed(namespace, first)
    load = Load(namespace, "web")
    set_image(namespace, second)
    for container in ("web-twin", "web"):
        changed = partial(has_image, namespace, container, second)
        namespace.until(f"{container} has the image", changed)
        agents = [
            each for each in processes_of(pod.uid, "serve") if "supervise" not in each.command
        ]
        assert agents
        for agent in agents:
            agent.kill()
        if container == "web-twin":
            namespace.until("a leader to kill", lambda: kill_leader(cluster))
    third = release(images, "2", "v2")
    set_image(namespace, third)
    until_upgraded(namespace)
    namespace.until("the twin is idle", lambda: is_at_rest(namespace))
    report = load.stop()
    assert response(pod, "/env?RELEASE") == "2"
    assert containers(namespace)["web"]["image"].startswith(f"{third}@")
    assert_same_and_always_ready(namespace, pod)
    assert report.failed == 0, report


@pytest.mark.long
def test_new_configuration_comes_without_the_twin_and_stays_with_the_next_image(namespace, images):
    namespace.put("ConfigMap", "level", LEVEL="one")
    reads = {"envFrom": [{"configMapRef": {"name": "level"}}]}
    pod = deployed(namespace, release(images, "0", "v2"), app=reads)
    set_image(namespace, release(images, "1", "v4"))
    until_upgraded(namespace)
    namespace.put("ConfigMap", "level", LEVEL="two")
    plugin(namespace, "restart", "web")
    plugin(namespace, "status", "web", "--wait")
    assert (response(pod), response(pod, "/env?LEVEL")) == ("v4", "two")
    assert [each["status"]["restartCount"] for each in containers(namespace).values()] == [1, 1]
    plugin(namespace, "undo", "web")
    until_upgraded(namespace)
    assert (response(pod), response(pod, "/env?LEVEL")) == ("v2", "two")
    assert_same_and_always_ready(namespace, pod)


def test_the_log_of_a_failed_version_is_that_of_the_twin(namespace, images):
    deployed(namespace, release(images, "0", "v2"))
    bad = panicking_image(images)
    set_image(namespace, bad)
    until_rejected(namespace, bad)
    namespace.until("the log is read", lambda: namespace.status("web").failure_log.note)
    assert sorted(namespace.status("web").failure_log.lines) == ["no key", "reading the key"]


@pytest.mark.long
def test_a_pod_that_cannot_have_a_twin_is_rolled_and_preflight_says_why(namespace, images):
    hook = {"lifecycle": {"preStop": {"httpGet": {"path": "/", "port": "http"}}}}
    pod = deployed(namespace, release(images, "0", "v2"), app=hook)
    (finding,) = (
        each for each in namespace.status("web").preflight if each.check == "Twin" and each.pod
    )
    assert (finding.level, "preStop" in finding.message) == ("Block", True), finding
    set_image(namespace, release(images, "1", "v4"))
    until_upgraded(namespace)
    assert not is_held(namespace)
    after = namespace.until("a new pod", lambda: [p for p in namespace.pods("web") if p != pod])
    assert [response(each) for each in after if each.uid != pod.uid] == ["v4"]
