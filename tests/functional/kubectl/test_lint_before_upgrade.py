"""`lint --cluster -A` lists the edits of the changelog while the former operator still runs."""

import json

import msgspec
import pytest

from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_demo.kinds import kind_of
from tests.contract.releases import LATEST
from tests.functional.kubectl.plugin import SPEC
from tests.worlds import mesh_world
from tests.worlds.resource_autoscalers import horizontal, metric

NAMESPACE = "other"
NAMED = {key: SPEC[key] for key in ("workloadRef", "artifact", "handoff")}
FOLLOWED = {"artifact": {"source": {"oci": {}}}}
PASSED = {"check": "PodsCapable", "level": "Pass"}
NO_STOP_SIGNAL = {"check": "StopSignal", "level": "Warn", "message": "it gets SIGTERM"}
OWN_TLS = {"ports": [{"containerPort": 8443}], "lifecycle": {"preStop": {"sleep": {"seconds": 5}}}}
ARCHIVE = {**SPEC["artifact"], "source": {"http": {"url": "http://127.0.0.1:1/web.tgz?a=b"}}}
PROMETHEUS = {"prometheus": {"address": "http://127.0.0.1:1/prefix"}}
QUERY = {"metrics": [{"name": "up", "query": "up", "success": "true", "provider": PROMETHEUS}]}
MAY_STOP = {"strategy": {"rollingUpdate": {"maxUnavailable": 1}}}
STOPS_FIRST = {"delivery": {"way": "StopFirst"}}


def handoff(**fields):
    return {"handoff": {"overlap": "Auto", **fields}}


async def put(plugin, plural, whole):
    await plugin.server.put(kind_of(plural), NAMESPACE, whole)


async def store(plugin, spec=(), app=(), workload=(), status=()):
    """Stores a workload, and its HotUpgrade with a status as the former operator writes it."""
    meta, labels = {"name": "web"}, {"app": "web", LABEL_NAME: "web"}
    container = {"name": "web", "image": "web:1", "command": ["/server"], **dict(app)}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    more = {"template": template, **dict(workload)}
    await put(plugin, "deployments", {"metadata": meta, "spec": more})
    seen = {"observedGeneration": 9, "preflight": [PASSED], **dict(status)}
    await put(plugin, "hotupgrades", {"metadata": meta, "spec": NAMED | dict(spec), "status": seen})


async def listed(plugin):
    """The lines about the HotUpgrade, without its name."""
    found = await plugin.run("lint", "--cluster", "-A")
    prefix, lines = f"{NAMESPACE}/web: ", found.output.splitlines()
    own = [line.removeprefix(prefix) for line in lines if line.startswith(prefix)]
    is_blocked = any(line.startswith("Block: ") for line in own)
    assert (found.code, found.error) == (is_blocked, "")
    assert lines[-1] == f"HotUpgrades: 2 checked, {is_blocked:d} blocked"
    return own


# What is stored, how its line begins, and the edit of the spec that the changelog names.
STEPS = {
    "overlap": ({"spec": {"handoff": {}}}, "Block: Overlap: spec.handoff.overlap: ", handoff()),
    "scripts": (
        {"spec": FOLLOWED, "app": {"command": ["node"]}},
        "Warn: Scope: spec.artifact.source.oci.scope: ",
        {"artifact": {"source": {"oci": {"scope": "Path"}}}},
    ),
    "assets": (
        {"spec": FOLLOWED, "status": {"image": {"differences": 2}}},
        "Warn: Scope: spec.artifact.source.oci.scope: ",
        {"artifact": {"source": {"oci": {"scope": "Path"}}}},
    ),
    "archive": (
        {"spec": {"artifact": ARCHIVE}},
        "Warn: Artifact: spec.artifact.format: ",
        {"artifact": {**ARCHIVE, "format": "Binary"}},
    ),
    "own TLS": ({"app": OWN_TLS}, "Block: PreStopHooks: ", handoff(keptConnections="Leave")),
}


@pytest.mark.parametrize(("stored", "beginning", "edit"), STEPS.values(), ids=STEPS)
async def test_it_is_listed_until_it_has_the_edit(plugin, stored, beginning, edit):
    await store(plugin, **stored)
    (line,) = await listed(plugin)
    assert line.startswith(beginning)
    await store(plugin, **stored | {"spec": stored.get("spec", {}) | edit})
    assert await listed(plugin) == []


@pytest.mark.parametrize(
    "stored",
    [
        {"spec": {"handoff": {}}, "workload": {"strategy": {"type": "Recreate"}}},
        {"spec": {"handoff": {}}, "app": OWN_TLS, "workload": MAY_STOP, "status": STOPS_FIRST},
        {"spec": FOLLOWED, "status": {"image": {"differences": 1}}},
        {"app": {"image": "nginx:1"}},
        {"spec": {"artifact": ARCHIVE}, "status": {"defaults": {"since": "2026-01-01T00:00:00Z"}}},
    ],
    ids=["Recreate", "worker", "one file", "inspected image", "checked by this release"],
)
async def test_one_that_needs_no_edit_is_not_listed(plugin, stored):
    await store(plugin, **stored)
    assert await listed(plugin) == []


async def test_image_with_another_stop_signal_is_blocked_where_none_is_inspected(plugin):
    status = {"preflight": [NO_STOP_SIGNAL]}
    await store(plugin, status=status)
    assert await listed(plugin) == ["Warn: StopSignal: it gets SIGTERM"]
    await store(plugin, app={"image": "nginx:1"}, status=status)
    assert (await listed(plugin))[0].startswith("Block: StopSignal: the image of nginx usually has")


async def test_gate_that_a_load_balancer_adds_to_the_pods_needs_a_health_check(plugin):
    gates = {"readinessGates": [{"conditionType": "target-health.elbv2.k8s.aws/web"}]}
    meta = {"name": "web-a", "labels": {LABEL_NAME: "web"}}
    await put(plugin, "pods", {"metadata": meta, "spec": {"containers": [], **gates}})
    await store(plugin)
    (line,) = await listed(plugin)
    assert line.startswith("Block: PodStart: ")
    assert "spec.health" in line
    await store(plugin, {"health": {"httpGet": {"path": "/", "port": 80}}})
    assert await listed(plugin) == []


async def test_autoscaler_needs_a_mode_unless_the_app_stops_first(plugin):
    await put(plugin, "horizontalpodautoscalers", horizontal(metric("memory", 70)))
    await store(plugin)
    (line,) = await listed(plugin)
    assert line.startswith("Warn: Autoscalers: spec.autoscaling.mode: ")
    assert "HorizontalPodAutoscaler web" in line
    await store(plugin, {"autoscaling": {"mode": "Ignore"}})
    assert await listed(plugin) == []
    await store(plugin, workload=MAY_STOP, status=STOPS_FIRST)
    assert await listed(plugin) == []


async def test_prometheus_of_a_template_is_named_for_the_chart(plugin):
    async def with_step(**step):
        spec = {"analysis": {"templates": [{"name": "up"}]}, "strategy": {"steps": [step]}}
        accepted = json.dumps(NAMED | spec | {"analysis": QUERY})
        await store(plugin, spec, status={"acceptedSpec": accepted})
        return await listed(plugin)

    (line,) = await with_step(setPods=1)
    assert "queries 127.0.0.1:1: must be in analysis.prometheus.allowedHosts" in line
    assert (await with_step(setWeight=10))[1].startswith("Warn: Analysis: spec.strategy.steps: ")


async def test_route_is_checked_although_the_former_operator_has_passed_it(plugin):
    routing = {"trafficRouting": msgspec.to_builtins(mesh_world.ROUTING)}
    await store(plugin, routing, status={"preflight": [{"check": "Routes", "level": "Pass"}]})
    (line,) = await listed(plugin)
    assert line.startswith("Block: Routes: cannot find VirtualService web")


async def test_finding_of_both_releases_is_listed_once(plugin):
    probe = {"livenessProbe": {"exec": {"command": ["check"]}}}
    field = "spec.template.spec.containers[name=web].livenessProbe.exec"
    former = {"check": "Probes", "level": "Warn", "field": field, "message": "in other words"}
    await store(plugin, app=probe, status={"preflight": [former]})
    assert await listed(plugin) == [f"Warn: Probes: {field}: in other words"]


async def test_what_the_user_may_not_read_is_named(plugin, front):
    await store(plugin)
    front.failures |= {"pods": 403, "horizontalpodautoscalers": 403}
    autoscalers, pods = await listed(plugin)
    assert autoscalers.startswith("Warn: Autoscalers: cannot list horizontalpodautoscalers")
    assert pods.startswith("Warn: PodStart: cannot list the pods")


@pytest.mark.parametrize(
    "name", sorted(str(f.parent.relative_to(LATEST)) for f in LATEST.rglob("Pod.json"))
)
async def test_what_the_release_has_stored_lacks_at_most_the_answer_about_overlap(plugin, name):
    objects = {f.stem: json.loads(f.read_bytes()) for f in (LATEST / name).glob("*.json")}
    stored = objects["HotUpgrade"]
    for kind in ("HotUpgrade", stored["spec"]["workloadRef"]["kind"], "Pod"):
        objects[kind]["metadata"]["namespace"] = NAMESPACE
        await put(plugin, f"{kind.lower()}s", objects[kind])
    answer = await plugin.run("lint", "--cluster", "-n", NAMESPACE, "-o", "json")
    (found,) = json.loads(answer.output)["preflight"].values()
    reported = stored["status"].get("preflight", [])
    added = {each["field"] for each in found if each["message"] not in str(reported)}
    assert added <= {"spec.handoff.overlap"}, found
