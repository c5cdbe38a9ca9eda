"""`kubectl hotupgrade scan`, in a cluster without an operator and in files."""

import json
import subprocess
import sys

import pytest
import yaml

from hotupgrade_demo.kinds import kind_of

PORT = {"ports": [{"containerPort": 8080}]}
POST_START = {"lifecycle": {"postStart": {"exec": {"command": ["register"]}}}}


def deployment(name, claim="", **app):
    labels = {"app": name}
    container = {"name": name, "image": f"{name}:1", "command": ["/server"], **PORT, **app}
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
    workloads[0]["spec"]["template"]["metadata"]["labels"]["hotupgrade.io/name"] = "web"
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


async def test_text_has_the_cause_and_the_command_and_details_on_request(shop):
    short, verbose = [(await shop.run("scan", *more)).output for more in ((), ("--verbose",))]
    for output in (short, verbose):
        lines = [" ".join(each.split()) for each in output.splitlines()]
        assert (
            "shop deployment/legacy no rolling - post-start-hook: it has a postStart hook" in lines
        )
        enable = "kubectl hotupgrade enable deployment/legacy --namespace shop --overlap Never"
        assert f"{enable} --kubeconfig {shop.kubeconfig}" in lines
        assert "Not checked:" in lines
    for part in ("deployment/legacy in shop:", "Obstacle (post-start-hook): ", "Remedy: "):
        assert (part in short, part in verbose) == (False, True)


@pytest.mark.parametrize(
    ("plural", "where"), [("rolebindings", "shop"), ("clusterrolebindings", "")]
)
async def test_controller_is_known_by_its_binding(shop, plural, where):
    controller = deployment("controller")
    controller["spec"]["template"]["spec"]["serviceAccountName"] = "controller"
    await shop.server.put(kind_of("deployments"), "shop", controller)
    subject = {"kind": "ServiceAccount", "name": "controller", "namespace": "shop"}
    binding = {"roleRef": {"kind": "ClusterRole", "name": "view"}, "subjects": [subject]}
    await shop.server.put(kind_of(plural), where, {"metadata": {"name": "reads"}, **binding})
    found = (await scanned(shop))[0]["controller"]
    assert (found["way"], found["cause"]) == ("rolling", "max-unavailable")
    assert found["why"] == "no pod may stop, and it may call the Kubernetes API"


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
    text = yaml.safe_dump_all([deployment("web"), deployment("legacy", **POST_START)])
    (tmp_path / "all.yaml").write_text(text, encoding, newline="\r\n")
    found, _ = await scanned(plugin, str(tmp_path / "all.yaml"))
    assert [each["way"] for each in found.values()] == ["rolling", "side by side"]
    assert front.requests == []


async def test_unreadable_files_are_named_and_do_not_end_the_scan(plugin, tmp_path):
    (tmp_path / "all.yaml").write_text("kind: Deployment\nspec:\n\treplicas: 1\n")
    (tmp_path / "web.yaml").write_text(yaml.safe_dump(deployment("web")))
    answer = await plugin.run("scan", "-f", str(tmp_path / "gone.yaml"), str(tmp_path))
    assert (answer.code, "deployment/web" in answer.output) == (2, True)
    assert "all.yaml:3: cannot read YAML" in answer.error
    assert "gone.yaml: No such file" in answer.error


async def test_value_of_the_wrong_type_has_its_line_and_fails(plugin, tmp_path):
    text = yaml.safe_dump(deployment("web")).replace("replicas: 1", 'replicas: "1"')
    (tmp_path / "web.yaml").write_text(text)
    answer = await plugin.run("scan", str(tmp_path / "web.yaml"))
    assert answer.code == 1
    assert "web.yaml:6: spec.replicas: '1' is text; must be a whole number" in answer.error


async def test_subfolders_are_read_on_request_and_equal_names_show_their_file(plugin, tmp_path):
    for name in ("a/web.yaml", "a/b/web.YML", ".git/web.yaml"):
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).write_text(yaml.safe_dump(deployment("web")))
    (tmp_path / "a/list.json").write_text("[]")
    (tmp_path / "a/loop").symlink_to(tmp_path)
    assert "unless you add -R: a" in (await plugin.run("scan", str(tmp_path))).output
    answer = await plugin.run("scan", "-R", "-f", str(tmp_path))
    files = [
        word for word in answer.output.split() if word.startswith(str(tmp_path)) and ":" in word
    ]
    assert (answer.code, files) == (0, [f"{tmp_path}/a/b/web.YML:1", f"{tmp_path}/a/web.yaml:1"])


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
    sentinel = {"name": "sentinel", "image": "b:1", **PORT, **POST_START}
    template["spec"]["containers"] = [sentinel, {"name": "redis", "image": "a:1", **PORT}]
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
