"""`lint --cluster` lists what the changelog asks of the objects that the latest release stored."""

import json

import pytest

from hotupgrade_api.resource import ANNOTATION_INJECTED
from hotupgrade_demo.kinds import kind_of
from tests.contract.releases import LATEST
from tests.functional.kubectl.plugin import Object, Plugin


class Stored:
    """The HotUpgrade, the workload and a pod of a recorded state."""

    def __init__(self, folder=LATEST / "named-plain"):
        self.hot_upgrade = json.loads((folder / "HotUpgrade.json").read_bytes())
        self.spec, self.status = self.hot_upgrade["spec"], self.hot_upgrade["status"]
        self.kind = self.spec["workloadRef"]["kind"]
        self.workload = json.loads((folder / f"{self.kind}.json").read_bytes())
        self.pod = json.loads((folder / "Pod.json").read_bytes())
        self.template = self.workload["spec"]["template"]["spec"]
        self.app = self.template["containers"][0]

    def with_new_status(self):
        self.status["about"] = ["1 of 1 pods run v2"]

    def change_record(self, **fields):
        """The record loses the mark of 0.5.0."""
        annotations = self.pod["metadata"]["annotations"]
        record = json.loads(annotations[ANNOTATION_INJECTED])
        del record["knowsStandIn"]
        annotations[ANNOTATION_INJECTED] = json.dumps(record | fields)

    async def added(self, plugin: Plugin) -> list[str]:
        """The lines of `lint --cluster -A` that are not in the status, which `lint --cluster NAME`
        prints too."""
        self.status["observedGeneration"] = self.status["acceptedGeneration"] = 9
        workloads = f"{self.kind.lower()}s"
        every = {"hotupgrades": self.hot_upgrade, workloads: self.workload, "pods": self.pod}
        for plural, each in every.items():
            metadata: Object = {**each["metadata"], "namespace": "old", "resourceVersion": ""}
            await plugin.server.put(kind_of(plural), "old", {**each, "metadata": metadata})
        found = await plugin.run("lint", "--cluster", "-A")
        assert found.error == ""
        name, known = self.hot_upgrade["metadata"]["name"], self.status["preflight"]
        lines = [each for each in found.output.splitlines() if each.startswith(f"old/{name}: ")]
        by_name = await plugin.run("lint", "--cluster", name, "-n", "old")
        assert set(lines) <= set(by_name.output.splitlines())
        new = (each for each in lines if not any(each.endswith(old["message"]) for old in known))
        return [each.partition(": ")[2] for each in new]


@pytest.mark.parametrize("state", ["named-plain", "named-paused", "gap-path", "twin", "init-run"])
async def test_usual_hot_upgrade_needs_nothing(plugin, state):
    assert await Stored(LATEST / state).added(plugin) == []


async def test_superseded_version_is_listed_until_it_is_removed(plugin):
    stored = Stored(LATEST / "named-superseded")
    (line,) = await stored.added(plugin)
    assert line.startswith("Block: Spec: a later image has superseded spec.artifact")
    assert "remove spec.artifact" in line and "after you have upgraded" in line
    stored.with_new_status()
    assert await stored.added(plugin) == [line.rpartition(";")[0]]
    del stored.spec["artifact"]
    assert await stored.added(plugin) == []


async def test_signature_that_is_now_refused_is_listed(plugin):
    stored = Stored()
    stored.spec["artifact"] |= {
        "source": {"http": {"url": "https://files.example.com/web?X-Amz-Signature=1"}},
        "secretRef": {"name": "releases"},
        "signature": {"cosign": {"key": "cosign.pub"}},
    }
    (line,) = await stored.added(plugin)
    assert line.startswith("Block: Spec: spec.artifact.signature is set")


async def test_pod_that_cannot_read_a_config_map_is_listed_until_it_is_replaced(plugin):
    stored = Stored()
    stored.app["envFrom"] = [{"configMapRef": {"name": "settings"}}]
    (line,) = await stored.added(plugin)
    assert line.startswith("Block: PodsCapable: web-") and "ConfigMap settings" in line
    stored.with_new_status()
    assert await stored.added(plugin) == [line]
    stored.change_record(mountsObjects=True)
    assert await stored.added(plugin) == []


async def test_other_container_with_the_image_is_listed_once(plugin):
    stored = Stored()
    stored.template["initContainers"] = [{"name": "migrate", "image": stored.app["image"]}]
    (line,) = await stored.added(plugin)
    field = "spec.template.spec.initContainers[name=migrate]"
    assert line.startswith(f"Block: PodStart: {field}: has the app's image")
    stored.with_new_status()
    own = {"check": "PodStart", "level": "Block", "field": field, "message": "in other words"}
    stored.status["preflight"].append(own)
    assert await stored.added(plugin) == []


async def test_tracer_that_looks_for_the_real_path_is_listed(plugin):
    stored = Stored()
    target = {"name": "OTEL_GO_AUTO_TARGET_EXE", "value": "/app/server"}
    stored.template["containers"].append({"name": "tracer", "image": "tracer:1", "env": [target]})
    (line,) = await stored.added(plugin)
    assert line.startswith("Block: PodStart: ") and "container tracer" in line
    target["value"] = "*/app/server"
    assert await stored.added(plugin) == []


async def test_pre_stop_command_is_listed_for_several_replicas(plugin):
    stored = Stored(LATEST / "named-paused")
    stored.app["lifecycle"] = {"preStop": {"exec": {"command": ["/app/failover"]}}}
    stored.workload["spec"]["replicas"] = 3
    (line,) = await stored.added(plugin)
    assert line.startswith("Block: ") and "lifecycle.preStop.exec: may start a failover" in line
    stored.workload["spec"]["replicas"] = 1
    assert await stored.added(plugin) == []


@pytest.mark.parametrize("first", ["/sbin/tini", "sh", "/start.sh", "/docker-entrypoint"])
async def test_wrapper_is_listed_unless_the_spec_names_the_program(plugin, first):
    stored = Stored()
    stored.app["command"] = [first, "/app/server"]
    assert await stored.added(plugin) == []
    del stored.spec["artifact"]["replaces"]
    (line,) = await stored.added(plugin)
    assert line.startswith("Warn: Artifact: spec.artifact.replaces: is not set")
    stored.app["command"] = ["/app/server"]
    assert await stored.added(plugin) == []


async def test_password_of_an_earlier_version_is_reported_and_not_shown(plugin):
    stored = Stored()
    source = {"http": {"url": "https://me:hunter2@files.example.com/web"}}
    stored.status["history"][-1]["artifact"]["source"] = source
    (line,) = await stored.added(plugin)
    assert "change the password" in line and "hunter2" not in line
