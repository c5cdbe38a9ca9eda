"""The launcher sees where the app connects, and an old process that goes on working is drained."""

import socket
from contextlib import contextmanager

import pytest

from tests.functional.agent.agent_process import Pod
from tests.functional.launcher_process import free_port, go_server, until


@contextmanager
def pod_with_peer(folder, use, *options):
    """The peer is also the Kubernetes API."""
    with socket.create_server(("127.0.0.77", 0)) as peer:  # no other test has used it before
        host, port = peer.getsockname()
        env = {"PEER": f"{host}:{port}", "PEER_USE": use}
        env |= {"KUBERNETES_SERVICE_HOST": host, "KUBERNETES_SERVICE_PORT": str(port)}
        command = [str(go_server("v1")), f"127.0.0.1:{free_port()}"]
        with Pod(folder, command, launcher_env=env, launcher_options=options) as pod:
            until("the server listens", lambda: first(pod)["state"] == "serving")
            yield pod, port


def first(pod):
    return pod.status()["launcher"]["generations"][0]


def upgrade(pod, artifacts, handoff, **more):
    health = {"tcpSocket": {"port": int(pod.command[-1].rpartition(":")[2])}}
    pod.upgrade(
        "r2", f"{artifacts.url}/v2", go_server("v2"), handoff=handoff, health=health, **more
    )


def test_open_connections_are_reported(tmp_path):
    with pod_with_peer(tmp_path, "pool", "--calls-itself=false") as (pod, port):
        found = first(pod)
        assert (found["connectsTo"], found["callsKubernetes"]) == ([port], True)
        assert found["outgoing"] >= 1


def test_brief_connection_at_the_start_is_reported(tmp_path):
    """The ports include those of other tests, because a closed connection has no owner."""
    with pod_with_peer(tmp_path, "brief") as (pod, _):
        until("the report", lambda: first(pod).get("callsKubernetes"))


@pytest.mark.parametrize(("use", "asked"), [("worker", False), ("pool", True)])
def test_old_process_ends_in_the_window_and_a_rollback_starts_it(tmp_path, artifacts, use, asked):
    with pod_with_peer(tmp_path, use) as (pod, _):
        upgrade(pod, artifacts, {"rollbackWindowSeconds": 600}, drainsAtFlip=asked)
        until("the old process ends", lambda: first(pod)["state"] == "exited", 60)
        until("the report", lambda: pod.status()["progress"].get("drained"))
        assert pod.status()["progress"]["state"] == "watching"
        assert pod.request("POST", "/v1/rollback", pod.target("r2", "u-r2"))[0] == 200
        assert pod.finished("u-r2")["state"] == "failed"
        until("the restart", lambda: len(pod.status()["launcher"]["generations"]) == 3)
        assert pod.status()["launcher"]["generations"][2]["revision"] == "image"


@pytest.mark.parametrize(("use", "overlap"), [("pool", "Auto"), ("worker", "Allow")])
def test_old_process_stays_if_it_is_quiet_or_allowed(tmp_path, artifacts, use, overlap):
    with pod_with_peer(tmp_path, use) as (pod, _):
        upgrade(pod, artifacts, {"rollbackWindowSeconds": 5, "overlap": overlap})
        done = pod.finished("u-r2")
        assert (done["state"], done.get("retired")) == ("committed", None)
