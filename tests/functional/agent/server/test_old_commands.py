"""A command that was held up on its way undoes nothing that a later one did."""

import hashlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from hotupgrade_api.agent_messages import trust_digest
from hotupgrade_api.command_order import command_id
from tests.functional.agent.agent_process import HOT_UPGRADE_UID, POD_UID, Pod, revision
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher_process import free_port, go_server, listens, until

HANDOFF = {"readyTimeoutSeconds": 30, "rollbackWindowSeconds": 0, "drainSeconds": 5}


@pytest.fixture
def pod(tmp_path: Path) -> Iterator[Pod]:
    port = free_port()
    with Pod(tmp_path, [str(go_server("v1")), f"127.0.0.1:{port}"]) as found:
        until("the server listens", lambda: listens("127.0.0.1", port))
        yield found


def command(pod: Pod, attempt: int, url: str, file: Path) -> dict[str, Any]:
    """As the operator sends it."""
    identity = command_id(revision(file), HOT_UPGRADE_UID, attempt, 0)
    sha256 = hashlib.sha256(file.read_bytes()).hexdigest()
    return {
        **pod.target(revision(file), identity),
        "artifact": {"source": {"http": {"url": url}}, "sha256": sha256},
        "handoff": HANDOFF,
        "health": {"periodSeconds": 0.1},
    }


def test_upgrade_that_comes_after_a_later_one_is_refused(pod: Pod) -> None:
    v2, v3 = go_server("v2"), go_server("v4")
    with Artifacts({"v2": v2, "v3": v3}) as artifacts:
        late = command(pod, 1, f"{artifacts.url}/v2", v2)
        newer = command(pod, 2, f"{artifacts.url}/v3", v3)
        assert pod.request("PUT", "/v1/upgrade", newer)[0] == 202
        assert pod.finished(newer["id"])["state"] == "committed"
        pod.kill_python()  # the order outlives it
        until("the agent answers", pod.reachable, 30)
        status, answer = pod.request("PUT", "/v1/upgrade", late)
        assert (status, answer["code"]) == (409, "Conflict")
        assert "came after it" in answer["message"]
        assert pod.request("PUT", "/v1/upgrade", newer)[0] == 200
        assert pod.status()["revision"] == revision(v3)


def test_upgrade_that_was_done_once_is_not_done_after_another(pod: Pod) -> None:
    v2, v3 = go_server("v2"), go_server("v4")
    with Artifacts({"v2": v2, "v3": v3}) as artifacts:
        for name, file in (("v2", v2), ("v3", v3)):
            pod.upgrade(name, f"{artifacts.url}/{name}", file, handoff=HANDOFF)
            assert pod.finished(f"u-{name}")["state"] == "committed"
        assert pod.upgrade("v2", f"{artifacts.url}/v2", v2)[0] == 409


def test_weight_and_promotion_that_come_late_are_refused(pod: Pod) -> None:
    v2 = go_server("v2")
    with Artifacts({"v2": v2}) as artifacts:
        pod.upgrade("v2", f"{artifacts.url}/v2", v2, hold=True)
        until("it holds", lambda: pod.status()["progress"]["state"] == "holding")
    target = pod.target(revision(v2), "u-v2")

    def weigh(weight: int, seen: int | None) -> int:
        return pod.request("PUT", "/v1/weight", {**target, "weight": weight, "seen": seen})[0]

    assert weigh(50, 0) == 200
    assert weigh(50, 0) == 200, "the same again"
    assert weigh(10, 0) == 409
    assert pod.request("POST", "/v1/promote", {**target, "seen": 0})[0] == 409
    assert pod.status()["progress"]["commands"] == 1
    assert weigh(10, None) == 400
    assert weigh(10, 1) == 200
    assert pod.request("POST", "/v1/promote", {**target, "seen": 2})[0] == 200
    assert pod.finished("u-v2")["state"] == "committed"


def test_trust_and_owner_that_come_late_are_refused(pod: Pod) -> None:
    trust, owner = pod.status()["trust"], pod.status()["hotUpgradeUid"]
    pem = pod.operator_pem.read_text()
    bundle = pem[pem.index("-----BEGIN CERTIFICATE") :]
    for changes, replaced, expected in (
        ({"caBundle": bundle * 2}, {"replaces": trust}, 200),
        ({"caBundle": bundle}, {"replaces": "another"}, 409),
        ({"caBundle": bundle}, {"replaces": trust_digest(bundle * 2)}, 200),
    ):
        update = {"podUid": POD_UID, **changes, **replaced}
        assert pod.request("PUT", "/v1/trust", update)[0] == expected
    assert pod.status()["trust"] == trust_digest(bundle)
    for uid, replaced, expected in (
        ("second", {"replaces": owner}, 200),
        ("first", {"replaces": owner}, 409),
        ("third", {"replaces": "second"}, 200),
    ):
        update = {"podUid": POD_UID, "hotUpgradeUid": uid, **replaced}
        assert pod.request("PUT", "/v1/owner", update)[0] == expected
    assert pod.status()["hotUpgradeUid"] == "third"
