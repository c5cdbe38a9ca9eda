"""Upgrades that hold at a weight until the operator promotes them."""

import pytest

from tests.functional.agent.agent_process import revision
from tests.functional.agent.app_pod import AppPod
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher_process import Load, go_server, listens, until


def test_staged_revision_needs_no_artifact_in_the_command(
    pod: AppPod,
) -> None:
    """Such as from a recreated HotUpgrade, which knows only the revision."""
    files = {name: go_server(name) for name in ("v2", "v3")}
    with Artifacts(files) as artifacts:
        for name, file in files.items():
            pod.upgrade(name, f"{artifacts.url}/{name}", file)
            assert pod.finished(f"u-{name}")["state"] == "committed"
    window = {"handoff": {"rollbackWindowSeconds": 0}}
    back = {**pod.target(revision(go_server("v2")), "u-back"), **window}
    assert pod.request("PUT", "/v1/upgrade", back)[0] == 202
    assert pod.finished("u-back")["state"] == "committed"
    assert set(Load(pod.url, "-requests", "50").finish()["versions"]) == {"v2"}
    unknown = {**pod.target("0123456789abcdef", "u-unknown"), **window}
    assert pod.request("PUT", "/v1/upgrade", unknown)[0] == 409


def test_hold_ends_with_promote_or_rollback(pod: AppPod, artifacts: Artifacts) -> None:
    pod.upgrade("r2", f"{artifacts.url}/v2", go_server("v2"), hold=True)
    until("hold", pod.is_holding)
    assert set(Load(pod.url, "-requests", "50").finish()["versions"]) == {"v1"}
    assert pod.request("POST", "/v1/rollback", pod.target("r2", "u-r2"))[0] == 200
    assert pod.finished("u-r2")["reason"] == "Requested"
    pod.upgrade("r4", f"{artifacts.url}/v2", go_server("v2"), hold=True)
    until("hold", pod.is_holding)
    assert pod.request("POST", "/v1/promote", pod.target("r4", "u-r4"))[0] == 200
    assert pod.finished("u-r4")["state"] == "committed"


@pytest.mark.parametrize("weight", [0, 30, 100])
@pytest.mark.long_cases("0", "100")
def test_held_upgrade_gets_the_requested_weight(
    weight: int, pod: AppPod, artifacts: Artifacts
) -> None:
    def at(wanted: int) -> bool:
        progress = pod.status()["progress"]
        return bool(progress["state"] == "holding" and progress.get("weight", 0) == wanted)

    early = {**pod.target("r2", "u-r2"), "weight": 10}
    assert pod.request("PUT", "/v1/weight", early)[0] == 409
    pod.upgrade("r2", f"{artifacts.url}/v2", go_server("v2"), hold=True, health=pod.health)
    until("hold", lambda: at(0))
    body = {**pod.target("r2", "u-r2"), "weight": weight}
    assert pod.request("PUT", "/v1/weight", body)[0] == 200
    until("the weight", lambda: at(weight))
    pod.kill_python()
    until("the agent answers", pod.reachable, 30)
    assert at(weight)
    report = Load(pod.url, "-requests", "2000").finish()
    assert report["failed"] == 0, report
    share = 100 * report["versions"].get("v2", 0) / 2000
    bound = 5 * (weight * (100 - weight) / 2000) ** 0.5  # five standard deviations
    assert abs(share - weight) <= bound, report
    assert pod.request("POST", "/v1/promote", pod.target("r2", "u-r2"))[0] == 200
    assert pod.finished("u-r2")["state"] == "committed"


def test_held_upgrade_that_crashes_is_rolled_back(pod: AppPod, artifacts: Artifacts) -> None:
    file = go_server("v3", "crash")
    pod.upgrade("r3", f"{artifacts.url}/crash", file, hold=True, health=pod.health)
    progress = pod.finished("u-r3")
    assert (progress["state"], progress["reason"]) == ("failed", "ProcessExited"), progress


def test_held_upgrade_that_becomes_unhealthy_is_rolled_back(
    pod: AppPod, artifacts: Artifacts
) -> None:
    """Without a command from the operator."""
    asked = {"httpGet": {"path": "/live", "port": pod.app_port}, "periodSeconds": 0.1}
    file = go_server("v3", "wedged")
    pod.upgrade("r3", f"{artifacts.url}/wedged", file, hold=True, health=asked)
    until("hold", pod.is_holding)
    body = {**pod.target("r3", "u-r3"), "weight": 50}
    assert pod.request("PUT", "/v1/weight", body)[0] == 200
    load = Load(pod.url)
    progress = pod.finished("u-r3")
    report = load.stop()
    assert (progress["state"], progress["reason"]) == ("failed", "ProbeFailed"), progress
    assert report["failed"] == 0, report
    assert set(Load(pod.url, "-requests", "50").finish()["versions"]) == {"v1"}


def test_held_upgrade_fails_if_the_container_restarts(pod: AppPod, artifacts: Artifacts) -> None:
    pod.upgrade("r2", f"{artifacts.url}/v2", go_server("v2"), hold=True)
    until("hold", pod.is_holding)
    pod.launcher.__exit__()
    pod.launcher.__enter__()
    progress = pod.finished("u-r2")
    assert (progress["state"], progress["reason"]) == ("failed", "ProcessExited"), progress
    until("the server listens", lambda: listens("127.0.0.1", pod.app_port))
    assert set(Load(pod.url, "-requests", "50").finish()["versions"]) == {"v1"}


def test_dark_probes_have_their_own_period(pod: AppPod, artifacts: Artifacts) -> None:
    """With the period of `health`, the third probe would come after the ready timeout."""
    health = {"periodSeconds": 60, "successThreshold": 3}
    more = {"health": health, "handoff": {"readyTimeoutSeconds": 30}, "darkProbeSeconds": 0.1}
    pod.upgrade("r2", f"{artifacts.url}/v2", go_server("v2"), hold=True, **more)
    until("hold", pod.is_holding)
