"""With scope Image, an app that must run alone starts once with each image. Its clients wait."""

from contextlib import contextmanager
from functools import partial

import pytest

from tests.cluster.images import names
from tests.e2e import manifests
from tests.e2e.commands import plugin
from tests.e2e.database import ASK, SET, database
from tests.e2e.device import offered_device
from tests.e2e.leader import kill_leader
from tests.e2e.load import Load
from tests.e2e.manifests import PORT
from tests.e2e.node import processes_of
from tests.e2e.own_callers import Hook, only_own_callers
from tests.e2e.whole_image import (
    as_root,
    assert_same_and_always_ready,
    containers,
    deployed,
    release,
    set_image,
    until_rejected,
    until_upgraded,
)
from tests.e2e.workload import response

DEVICE = "example.com/only"


def starts(pod):
    return response(pod, "/starts").split()


def restarts(namespace):
    return [each["status"]["restartCount"] for each in containers(namespace).values()]


@contextmanager
def nobody_is_refused(namespace, pod):
    load = Load(namespace, "web", rate=20, timeout="90s")
    yield
    report = load.stop()
    assert_same_and_always_ready(namespace, pod)
    assert report.failed == 0, report
    assert "v3" not in report.versions


@pytest.mark.usefixtures("real_back_off")
def test_database_starts_once_with_each_image_and_goes_back_from_a_bad_one(namespace, images):
    first, second = release(images, "0", "v2"), release(images, "1", "v4")
    pod = database(namespace, first, goBack="Always")
    with nobody_is_refused(namespace, pod):
        set_image(namespace, second, SET)
        until_upgraded(namespace, SET)
        assert (starts(pod), restarts(namespace)) == (["v2", "v4"], [1, 0])
        assert containers(namespace)["web"]["image"].startswith(f"{second}@sha256:")
        print(namespace.status("web").gap)

        set_image(namespace, unstartable := as_root(images), SET)
        assert "runAsNonRoot" in until_rejected(namespace, unstartable, SET)
        assert restarts(namespace) == [1, 0]

        set_image(namespace, bad := release(images, "exit", "exit"), SET)
        until_rejected(namespace, bad, SET)
        namespace.until("it has gone back", lambda: restarts(namespace) == [3, 0])
        assert starts(pod) == ["v2", "v4", "v3", "v4"]
    assert not [each for each in namespace.events("web-0") if each[0] == "FailedPreStopHook"]


@pytest.mark.usefixtures("real_back_off")
def test_bad_image_stays_with_a_claim_until_undo_goes_back(namespace, images):
    pod = database(namespace, release(images, "0", "v2"), spec={"strategy": {"type": "HotOnly"}})
    with nobody_is_refused(namespace, pod):
        set_image(namespace, bad := release(images, "exit", "exit"), SET)
        namespace.until("it fails", lambda: namespace.condition("web", "Halted").status == "True")
        assert containers(namespace)["web"]["image"].startswith(f"{bad}@")
        plugin(namespace, "undo", "web")
        until_upgraded(namespace, SET)
        assert (response(pod), starts(pod).count("v2")) == ("v2", 2)


@pytest.mark.long
@pytest.mark.usefixtures("real_back_off")
def test_two_images_in_turn_meet_no_back_off(namespace, images):
    both = release(images, "0", "v2"), release(images, "1", "v4")
    pod = database(namespace, both[0])
    with nobody_is_refused(namespace, pod):
        for number in range(1, 6):
            set_image(namespace, both[number % 2], SET)
            until_upgraded(namespace, SET)
            print(namespace.status("web").gap)
        assert starts(pod) == ["v2", "v4"] * 3


@pytest.mark.long
def test_agent_and_operator_are_killed_in_the_gap(namespace, images, cluster):
    hook = [*ASK[:2], f"http://127.0.0.1:{PORT}/slow?for=3s"]
    slow = {"lifecycle": {"preStop": {"exec": {"command": hook}}}}
    pod = database(namespace, release(images, "0", "v2"), slow)
    with nobody_is_refused(namespace, pod):
        set_image(namespace, second := release(images, "1", "v4"), SET)
        namespace.until("the image is set", lambda: second in containers(namespace)["web"]["image"])
        agents = [p for p in processes_of(pod.uid, "serve") if "supervise" not in p.command]
        assert agents
        for agent in agents:
            agent.kill()
        namespace.until("a leader to kill", partial(kill_leader, cluster))
        until_upgraded(namespace, SET)
        assert (starts(pod), restarts(namespace)) == (["v2", "v4"], [1, 0])


@pytest.mark.long
def test_clients_wait_for_the_post_start_hook_and_own_callers_do_not(namespace, images):
    hook = Hook(namespace)
    app = {"lifecycle": hook.lifecycle}
    pod = database(namespace, release(images, "0", "v2"), app, goBack="Always")
    with nobody_is_refused(namespace, pod):
        with only_own_callers(namespace, pod, hook, "v4"):
            set_image(namespace, release(images, "1", "v4"), SET)
        until_upgraded(namespace, SET)
        assert (starts(pod), hook.calls) == (["v2", "v4"], 2)

        hook.failures = 1
        hook.may_end.clear()  # its failure could end the process before that has noted its start
        set_image(namespace, unprepared := release(images, "2", "v2"), SET)
        noted = namespace.cluster.layout.data / namespace.name / "starts"
        namespace.until("a third start", lambda: len(noted.read_text().split()) == 3)
        hook.may_end.set()
        assert "the postStart hook failed" in until_rejected(namespace, unprepared, SET)
        namespace.until("it has gone back", lambda: hook.calls == 4)
        assert starts(pod) == ["v2", "v4", "v2", "v4"]


def test_device_stays_with_the_pod(namespace, images):
    with offered_device(namespace, DEVICE) as log:
        fixed = {"cpu": "200m", "memory": "64Mi", DEVICE: 1}
        resources = {"requests": fixed, "limits": fixed}
        never = {"overlap": "Never", "rollbackWindowSeconds": 1}
        pod = deployed(namespace, release(images, "0", "v2"), resources=resources, handoff=never)
        rival = manifests.single_pod("rival", names.PAUSE, [], "Always")
        rival["spec"]["containers"][0]["resources"] = {"limits": {DEVICE: 1}}
        namespace.apply(rival)
        with nobody_is_refused(namespace, pod):
            set_image(namespace, release(images, "1", "v4"))
            until_upgraded(namespace)
            print(namespace.status("web").gap)
        assert (response(pod), response(pod, "/env?DEVICE")) == ("v4", "only")
        assert log.read_text().split().count("Allocate") == 1
        assert (namespace.pod("rival").phase, pod.qos_class) == ("Pending", "Guaranteed")
