"""A real agent and launcher start the same program again, with other variables."""

import json

from tests.functional.agent.added_containers import read
from tests.functional.agent.agent_process import revision
from tests.functional.agent.app_pod import QUICK, AppPod, serves
from tests.functional.launcher_process import free_port, go_server, listens, until


def start(pod, to, configuration):
    identity = f"u-{to}-{configuration.get('values')}"
    command = {**pod.target(to, identity), "handoff": QUICK, "configuration": configuration}
    status, answer = pod.request("PUT", "/v1/upgrade", command)
    assert status == 202, answer
    return pod.finished(identity)


def test_values_are_brought_kept_restored_and_outlast_the_container(pod, artifacts):
    template = {"variables": {"MODE": "b"}}
    assert start(pod, "image-1", read(pod, "1", "one") | template)["state"] == "committed"
    assert (pod.status()["revision"], serves(pod)) == ("image-1", ("v1", "one", "b"))

    assert start(pod, "image-2", read(pod, "2", "broken"))["reason"] == "ProcessExited"
    assert serves(pod) == ("v1", "one", "b")
    assert start(pod, "image-3", read(pod, "3", "three"))["state"] == "committed"
    assert start(pod, "image-1", {"values": "Restore"})["state"] == "committed"
    assert serves(pod) == ("v1", "one", "b")

    changed_by_webhook = {"variables": {"OPTIONS": "c"}, "expected": {"OPTIONS": "a"}}
    assert start(pod, "image-4", changed_by_webhook)["reason"] == "NotHotCapable"

    pod.launcher.__exit__()
    pod.launcher.env["LEVEL"] = "from the kubelet"
    pod.launcher.__enter__()
    until("the server listens", lambda: listens("127.0.0.1", pod.app_port))
    assert (pod.status()["revision"], serves(pod)) == ("image-1", ("v1", "from the kubelet", "b"))

    file = go_server("v2")
    pod.upgrade("r2", f"{artifacts.url}/v2", file, handoff=QUICK, configuration={})
    assert pod.finished("u-r2")["state"] == "committed"
    assert serves(pod) == ("v2", "from the kubelet", "b")


def test_a_restart_needs_no_source_and_the_next_version_keeps_its_values(pod, artifacts):
    file = go_server("v2")
    pod.upgrade("r2", f"{artifacts.url}/v2", file, handoff=QUICK)
    assert pod.finished("u-r2")["state"] == "committed"
    again = {"revision": f"{revision(file)}-1", "configuration": read(pod, "1", "one")}
    pod.upgrade("again", f"{artifacts.url}/gone", file, handoff=QUICK, **again)
    assert pod.finished("u-again")["state"] == "committed"
    assert serves(pod) == ("v2", "one", "")
    assert start(pod, "image", {})["state"] == "committed"
    assert serves(pod) == ("v1", "one", "")


def test_a_restart_is_refused_only_if_an_object_of_another_container_has_changed(tmp_path):
    data, port = tmp_path / "..data", free_port()
    data.symlink_to("..first")
    watched = [{"name": "Secret a", "folder": str(tmp_path), "ofOthers": True}]
    command, env = [str(go_server("v1")), f"127.0.0.1:{port}"], json.dumps(watched)
    others = {"unchanged": {"Secret a": "proxy"}}
    with AppPod(tmp_path, command, app_port=port, env={"HOTUPGRADE_WATCHED": env}) as pod:
        until("the server listens", lambda: listens("127.0.0.1", port))
        assert start(pod, "image-1", read(pod, "1", "one") | others)["state"] == "committed"
        data.unlink()
        data.symlink_to("..second")
        refused = start(pod, "image-2", read(pod, "2", "two") | others)
        assert (refused["reason"], serves(pod)) == ("NotHotCapable", ("v1", "one", ""))
        assert "container proxy uses Secret a, which has changed" in refused["message"]
        assert not pod.status().get("objects"), "it restarts nothing"
