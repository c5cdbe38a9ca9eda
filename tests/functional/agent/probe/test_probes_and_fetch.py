"""Where the agent takes its health check from, and what it fetches over https."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from hotupgrade_api import pod_layout as layout
from tests.functional.agent.agent_process import NEVER_READY, Pod
from tests.functional.agent.app_pod import QUICK
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher_process import Load, free_port, go_server, listens, until
from tests.functional.network.tls import served_by_tls, server_pem

HEALTH = "HOTUPGRADE_DEFAULT_HEALTH"


@contextmanager
def running(directory: Path, **env: str) -> Iterator[tuple[Pod, int]]:
    port = free_port()
    with Pod(directory, [str(go_server("v1")), f"127.0.0.1:{port}"], env=env) as pod:
        until("the server listens", lambda: listens("127.0.0.1", port))
        yield pod, port


def test_templates_readiness_probe_is_the_default(tmp_path: Path) -> None:
    port = free_port()
    probe = {"health": {"httpGet": {"path": "/ready", "port": port}}}
    sick = go_server("v3", "sick")
    command = [str(go_server("v1")), f"127.0.0.1:{port}"]
    with (
        Artifacts({"sick": sick}) as artifacts,
        Pod(tmp_path, command, env={HEALTH: json.dumps(probe)}) as pod,
    ):
        until("the server listens", lambda: listens("127.0.0.1", port))
        pod.upgrade("r3", f"{artifacts.url}/sick", sick, handoff=NEVER_READY)
        progress = pod.finished("u-r3")
        after = Load(f"http://127.0.0.1:{port}/", "-requests", "20").finish()
    assert (progress["state"], progress["reason"]) == ("failed", "ProbeFailed"), progress
    assert set(after["versions"]) == {"v1"}


@pytest.mark.parametrize("listening", [True, False])
def test_tcp_socket_is_probed_on_its_port(listening: bool, tmp_path: Path) -> None:
    file = go_server("v2")
    with Artifacts({"v2": file}) as artifacts, running(tmp_path) as (pod, port):
        health = {"tcpSocket": {"port": port if listening else free_port()}, "periodSeconds": 0.1}
        handoff = QUICK if listening else NEVER_READY
        pod.upgrade("r2", f"{artifacts.url}/v2", file, health=health, handoff=handoff)
        progress = pod.finished("u-r2")
    wanted = ("committed", None) if listening else ("failed", "ProbeFailed")
    assert (progress["state"], progress.get("reason")) == wanted, progress


@pytest.mark.parametrize("trusted", ["by the system", "by injection", ""])
def test_https_is_verified_against_cas_that_are_trusted(trusted: str, tmp_path: Path) -> None:
    file, pem = go_server("v2"), tmp_path / "server.pem"
    pem.write_bytes(server_pem())
    (tmp_path / "pod").mkdir()
    given = pem.read_text()
    env = {
        "by the system": {"SSL_CERT_FILE": str(pem)},
        "by injection": {layout.ENV_ARTIFACT_CA: given[given.index("-----BEGIN CERTIFICATE") :]},
    }.get(trusted, {})
    with served_by_tls(file, pem) as url, running(tmp_path / "pod", **env) as (pod, _):
        pod.upgrade("r2", url, file)
        progress = pod.finished("u-r2")
    wanted = ("committed", None) if trusted else ("failed", "FetchFailed")
    assert (progress["state"], progress.get("reason")) == wanted, progress
    assert trusted or "certificate" in progress["message"].lower()


def test_artifact_larger_than_its_limit_is_refused(tmp_path: Path) -> None:
    file = go_server("v2")
    with Artifacts({"v2": file}) as artifacts, running(tmp_path) as (pod, _):
        url = f"{artifacts.url}/v2"
        sha256 = "0" * 64
        artifact = {"source": {"http": {"url": url}}, "sha256": sha256, "sizeLimitBytes": 1000}
        pod.upgrade("r2", url, file, artifact=artifact)
        progress = pod.finished("u-r2")
    assert (progress["state"], progress["reason"]) == ("failed", "ArtifactTooLarge"), progress
    assert "1000 bytes" in progress["message"]
