"""Which commands the agent accepts: certificate, CA bundle, pod and owner."""

import ssl
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from hotupgrade_agent.certificate import make_pem
from hotupgrade_api.program_version import VERSION
from tests.functional.agent.agent_process import POD_UID, Pod
from tests.functional.agent.app_pod import AppPod
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher_process import free_port, go_server, until


def other_ca(directory: Path) -> Path:
    path = directory / "other.pem"
    path.write_bytes(make_pem("hotupgrade-operator"))
    return path


def test_command_for_another_pod_is_refused(pod: AppPod, artifacts: Artifacts) -> None:
    file = go_server("v2")
    status, answer = pod.upgrade("r2", f"{artifacts.url}/v2", file, podUid="another")
    assert (status, answer["code"]) == (409, "WrongTarget")


def test_agent_reports_its_version(pod: AppPod) -> None:
    assert pod.status()["agentVersion"] == VERSION


def test_client_without_the_operators_certificate_is_refused(tmp_path: Path) -> None:
    port = free_port()
    command = [str(go_server("v1")), f"127.0.0.1:{port}"]
    with Pod(tmp_path, command) as pod:
        (tmp_path / "other").mkdir()
        pod.operator_pem = other_ca(tmp_path / "other")
        with pytest.raises((ssl.SSLError, OSError)):
            pod.request("GET", "/v1/status")


def test_recreated_hot_upgrade_becomes_the_pods_owner(pod: AppPod, artifacts: Artifacts) -> None:
    file, new_uid = go_server("v2"), "another-uid"
    status, answer = pod.upgrade("r2", f"{artifacts.url}/v2", file, hotUpgradeUid=new_uid)
    assert (status, answer["code"]) == (409, "WrongTarget")
    update = {"podUid": "another pod", "hotUpgradeUid": new_uid}
    assert pod.request("PUT", "/v1/owner", update)[0] == 409
    update["podUid"] = pod.status()["podUid"]
    assert pod.request("PUT", "/v1/owner", update)[0] == 200
    pod.kill_python()
    until("the agent answers", pod.reachable, 30)
    assert pod.status()["hotUpgradeUid"] == new_uid
    assert pod.upgrade("r2", f"{artifacts.url}/v2", file, hotUpgradeUid=new_uid)[0] == 202
    assert pod.finished("u-r2")["state"] == "committed"


def test_rotated_ca_bundle_applies_at_once_and_after_a_restart(pod: AppPod) -> None:
    old = pod.operator_pem
    before = pod.status()["trust"]
    (pod.directory / "new").mkdir()
    new = other_ca(pod.directory / "new")
    bundle = new.read_text()
    bundle = bundle[bundle.index("-----BEGIN CERTIFICATE") :]
    update = {"podUid": "another", "caBundle": bundle}
    assert pod.request("PUT", "/v1/trust", update)[0] == 409
    assert pod.request("PUT", "/v1/trust", {**update, "podUid": POD_UID})[0] == 200
    pod.operator_pem = new
    until("the agent trusts the new CA", pod.reachable)
    assert pod.status()["trust"] != before
    pod.kill_python()
    until("the agent answers", pod.reachable, 30)
    pod.operator_pem = old
    assert not pod.reachable()


def test_concurrent_updates_of_the_ca_bundle_leave_one_listener(pod: AppPod) -> None:
    """Two replicas of the operator can send them when the Lease changes its holder."""
    pem = pod.operator_pem.read_text()
    update = {"podUid": POD_UID, "caBundle": pem[pem.index("-----BEGIN CERTIFICATE") :]}

    def put(_: int) -> int:
        try:
            return pod.request("PUT", "/v1/trust", update)[0]
        except OSError:  # came between two listeners
            return 0

    with ThreadPoolExecutor() as threads:
        for _ in range(10):
            assert set(threads.map(put, range(2))) <= {0, 200}
    assert put(0) == 200


def test_invalid_ca_bundle_changes_nothing(pod: AppPod) -> None:
    status, answer = pod.request("PUT", "/v1/trust", {"podUid": POD_UID, "caBundle": "no PEM"})
    assert (status, answer["code"]) == (400, "Invalid")
    assert pod.reachable()
