"""`kubectl hotupgrade scan`, in a cluster without an operator and in files."""

import json
import subprocess
import sys

import pytest
import yaml

from hotupgrade_demo.kinds import kind_of

POST_START = {"lifecycle": {"postStart": {"exec": {"command": ["register"]}}}}


def deployment(name, claim="", **app):
    labels = {"app": name}
    container = {"name": name, "image": f"{name}:1", "command": ["/server"], **app}
    pod = {"containers": [container]}
    if claim:
        container["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
        pod["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
    template = {"metadata": {"labels": labels}, "spec": pod}
    spec = {"replicas": 1, "selector": {"matchLabels": labels}, "template": template}
    spec |= {"strategy": {"type": "Recreate"}} if claim else {}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


@pytest.fixture
async def shop(plugin):
    workloads = deployment("web"), deployment("db", "data"), deployment("legacy", **POST_START)
    for each in workloads:
        await plugin.server.put(kind_of("deployments"), "shop", each)
    await plugin.server.put(kind_of("deployments"), "other", deployment("api"))
    claim = {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOncePod"]}}
    await plugin.server.put(kind_of("persistentvolumeclaims"), "shop", claim)
    return plugin


async def scanned(plugin, *arguments):
    answer = await plugin.run("scan", "-o", "json", *arguments)
    assert (answer.code, answer.error) == (0, "")
    whole = json.loads(answer.output)
    return {each["name"]: each for each in whole["workloads"]}, whole["notChecked"]


async def test_each_workload_gets_its_way_and_nothing_is_written(shop, front):
    found, _ = await scanned(shop)
    assert {
        name: (each["way"], each["scope"], each["enabled"]) for name, each in found.items()
    } == {
        "web": ("side by side", "Path", True),
        "db": ("stop first", "Image", False),
        "legacy": ("rolling", "", False),
    }
    (obstacle,) = found["legacy"]["obstacles"]
    assert obstacle["field"].endswith("lifecycle.postStart.exec")
    assert obstacle["remedy"]
    assert "/data" in found["db"]["stopsFirstBecause"][1]["message"]
    assert (await scanned(shop, "-A"))[0]["api"]["namespace"] == "other"
    assert {each.method for each in front.requests} == {"GET"}


async def test_text_names_the_obstacle_and_what_was_not_checked(shop):
    output = (await shop.run("scan")).output
    assert ["shop", "deployment/legacy", "no", "rolling", "-"] in map(
        str.split, output.splitlines()
    )
    for part in ("deployment/legacy in shop:", "Obstacle: ", "Remedy: ", "Not checked:"):
        assert part in output


async def test_it_needs_no_crd_and_says_what_it_may_not_read(shop, front):
    front.failures = {"hotupgrades": 404, "persistentvolumeclaims": 403}
    found, unchecked = await scanned(shop)
    assert (found["web"]["enabled"], len(found)) == (False, 3)
    assert "persistentvolumeclaims" in unchecked[0]
    front.failures = dict.fromkeys(("deployments", "statefulsets", "daemonsets"), 403)
    answer = await shop.run("scan")
    assert (answer.code, answer.output) == (1, "")
    assert "cannot list" in answer.error


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
async def test_file_needs_no_cluster(plugin, front, tmp_path, encoding):
    broken = {**deployment("broken"), "spec": {"template": 7}}
    text = yaml.safe_dump_all([deployment("web"), deployment("legacy", **POST_START), broken])
    (tmp_path / "all.yaml").write_text(text, encoding, newline="\r\n")
    found, _ = await scanned(plugin, str(tmp_path / "all.yaml"))
    assert [each["way"] for each in found.values()] == ["rolling", "rolling", "side by side"]
    assert found["broken"]["obstacles"]
    assert front.requests == []


async def test_file_that_is_no_yaml_is_refused_with_its_line(plugin, tmp_path):
    (tmp_path / "all.yaml").write_text("kind: Deployment\nspec:\n\treplicas: 1\n")
    answer = await plugin.run("scan", str(tmp_path / "all.yaml"))
    assert answer.code == 2
    assert "all.yaml:3: cannot read YAML" in answer.error


def test_plugin_runs_without_the_operators_libraries():
    absent = ["kopf", "cel_expr_python", "opentelemetry", "uvloop", "prometheus_client"]
    code = (
        f"import sys; sys.modules.update(dict.fromkeys({absent}));"
        "from hotupgrade_kubectl.main import main; main()"
    )
    command = [sys.executable, "-c", code, "scan", "-"]
    text = yaml.safe_dump(deployment("web"))
    assert "side by side" in subprocess.check_output(command, input=text, text=True, timeout=120)


async def test_volume_of_a_stateful_set_is_the_reason_and_has_no_remedy(plugin):
    database = deployment("db", "data") | {"kind": "StatefulSet"}
    del database["spec"]["strategy"]
    await plugin.server.put(kind_of("statefulsets"), "shop", database)
    claim = {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"]}}
    await plugin.server.put(kind_of("persistentvolumeclaims"), "shop", claim)
    why, _ = (await scanned(plugin))[0]["db"]["stopsFirstBecause"]
    assert ("keeps data in /data" in why["message"], why["remedy"]) == (True, "")


async def of_manifests(plugin, folder, *objects):
    (folder / "all.yaml").write_text(yaml.safe_dump_all(objects))
    return await scanned(plugin, str(folder))


@pytest.mark.parametrize(
    ("name", "labels", "way"),
    [
        ("shop", {"app.kubernetes.io/name": "redis"}, "side by side"),
        ("shop-redis-ha-server", {}, "side by side"),
        ("shop", {}, "unknown"),
    ],
)
async def test_several_containers_are_no_reason_to_roll(plugin, tmp_path, name, labels, way):
    workload = deployment(name)
    template = workload["spec"]["template"]
    template["metadata"]["labels"] |= labels
    sentinel = {"name": "sentinel", "image": "a:1", **POST_START}
    template["spec"]["containers"] = [sentinel, {"name": "redis", "image": "a:1"}]
    found, _ = await of_manifests(plugin, tmp_path, workload)
    assert (found[name]["way"], "--container" in str(found)) == (way, way == "unknown")


async def test_it_names_what_it_skips(plugin, tmp_path):
    (tmp_path / "overlays").mkdir()
    rollout = {**deployment("a"), "apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout"}
    item = {key: deployment("listed")[key] for key in ("metadata", "spec")}
    listed = {"apiVersion": "apps/v1", "kind": "DeploymentList", "items": [item]}
    misspelt = {**deployment("b"), "kind": "Deploymnet"}
    found, unchecked = await of_manifests(plugin, tmp_path, rollout, rollout, listed, misspelt)
    assert [*found] == ["listed"]
    for part in ("overlays", "2 Rollout", "'Deploymnet' is unknown; must be Deployment"):
        assert part in " ".join(unchecked)


async def test_policy_that_blocks_the_agent_is_named(shop):
    policy = {"metadata": {"name": "own"}, "spec": {"podSelector": {"matchLabels": {"app": "db"}}}}
    await shop.server.put(kind_of("networkpolicies"), "shop", policy)
    found, _ = await scanned(shop)
    assert [name for name, each in found.items() if "NetworkPolicy own" in str(each)] == ["db"]
