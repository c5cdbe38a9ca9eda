"""From the HotUpgrade's secretRef to the running program, without Kubernetes."""

from pathlib import Path

import msgspec
import pytest

from hotupgrade_api import pod_layout as layout
from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.resource import ANNOTATION_INJECTED
from hotupgrade_demo import build
from hotupgrade_demo.kinds import kind_of
from hotupgrade_demo.load import request
from hotupgrade_demo.manifests import hot_upgrade
from hotupgrade_demo.pods import NAMESPACE
from hotupgrade_demo.scenario import Scenario
from tests.functional.agent.mounted_secret import secret
from tests.functional.demo.program_behind_url import artifact, program, quiet
from tests.functional.network.raw_server import answer, serving

TOKEN = "Bearer t0k3n"


def private(head: bytes) -> bytes:
    if TOKEN.encode() not in head:
        return answer(b"", status="401 Unauthorized")
    return program(head)


async def test_pods_that_mount_the_secret_are_upgraded_and_others_say_what_they_lack(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    secrets = secret(tmp_path, headers=f"Authorization: {TOKEN}")
    monkeypatch.setenv(layout.ENV_SECRET_DIR, str(secrets))
    scenario = Scenario(tmp_path, build.launcher())
    record = InjectionRecord(container="web", secrets=["login"])
    annotations = {ANNOTATION_INJECTED: msgspec.json.encode(record).decode()}
    try:
        await scenario.start(quiet)
        async with serving(private) as server:
            spec = hot_upgrade(scenario.ports)
            spec["strategy"]["type"] = "HotOnly"
            spec["artifact"] = {**artifact(server.url, "v2"), "secretRef": {"name": "login"}}
            await scenario.put(spec)
            why = "created without Secret login of spec.artifact.secretRef"
            await scenario.until(why, lambda: why in str(scenario.condition("HotCapable")))
            assert server.asked == []
            for pod in scenario.pods:
                resource = pod.resource()
                resource["metadata"]["annotations"] = annotations
                await scenario.api.put(kind_of("pods"), NAMESPACE, resource)
            await scenario.until("every pod runs v2", lambda: scenario.ready("True"))
        assert [await request(p.address, p.app_port) for p in scenario.pods] == ["v2"] * 3
        assert "t0k3n" not in str(scenario.api.get("hotupgrades", NAMESPACE, "web"))
    finally:
        await scenario.stop()
