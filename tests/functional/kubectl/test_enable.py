"""`kubectl hotupgrade enable`, with real registries."""

import asyncio
import base64
import json
import os

import pytest
import yaml

from hotupgrade_api.artifact import OciScope
from hotupgrade_demo.kinds import kind_of
from hotupgrade_kubectl.commands.chart_values import NO_SCOPE_IMAGE, NOT_SERVED
from hotupgrade_kubectl.enable.enabling import CannotEnable, new_spec, with_scope
from hotupgrade_kubectl.main import parser
from tests.e2e.registry import PASSWORD, USER
from tests.functional.kubectl.plugin import PLUGIN, Plugin, linted
from tests.functional.kubectl.registries import registries
from tests.functional.launcher_process import ROOT
from tests.worlds.chart_shapes import CHARTS

SIDECAR = {"name": "logs", "image": "logs:1", "command": ["/logs"]}
SERVER = ["/app/server", "--port=80"]
NAMED = {"artifact": {"source": {"http": {"url": "https://files.test/web"}}, "sha256": "a" * 64}}
DRY = ("enable", "deployment/shop", "--dry-run", "--output", "yaml")


@pytest.fixture(scope="module")
def images(tmp_path_factory):
    with registries(tmp_path_factory.mktemp("registries")) as started:
        started.push("1", Entrypoint=SERVER[:1], Cmd=SERVER[1:])
        yield started


@pytest.fixture(autouse=True)
def logins(tmp_path, monkeypatch):
    """The file with docker's logins. It does not exist yet."""
    for name in ("DOCKER_CONFIG", "HOME", "XDG_CONFIG_HOME", "XDG_RUNTIME_DIR"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.delenv("REGISTRY_AUTH_FILE", raising=False)
    return tmp_path / "config.json"


async def deploy(plugin: Plugin, *containers, **pod) -> None:
    labels = {"app": "shop"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": list(containers), **pod}}
    spec = {"replicas": 1, "selector": {"matchLabels": labels}, "template": template}
    await plugin.server.put(
        kind_of("deployments"), "shop", {"metadata": {"name": "shop"}, "spec": spec}
    )


def app(registry, tag="1", **more):
    return {"name": "app", "image": f"{registry.address}/web:{tag}", **more}


async def printed_spec(plugin: Plugin, *options: str):
    done = await plugin.run(*DRY, *options)
    assert done.code == 0, done.error
    return next(yaml.safe_load_all(done.output))["spec"]


def writes(front) -> list[tuple[str, str]]:
    real = (r for r in front.requests if "dryRun" not in r.query)
    ours = (r for r in real if r.method != "GET" and "status" not in r.path)
    return [(r.method, r.path.split("/shop/")[1]) for r in ours if "/shop/" in r.path]


def log_in(file, registry, password=PASSWORD) -> None:
    auth = base64.b64encode(f"{USER}:{password}".encode()).decode()
    file.parent.mkdir(exist_ok=True)
    file.write_text(json.dumps({"auths": {registry.address: {"auth": auth}}}))


async def test_hot_upgrade_is_written_before_the_label_and_only_once(operated, front, images):
    await deploy(operated, SIDECAR, app(images.open, ports=[{"containerPort": 80}]))
    done = await operated.run("enable", "deploy/shop")
    assert done.code == 0, done.error
    reading, waiting, *_ = done.error.splitlines()
    assert reading.startswith(f"Reading the command of {images.open.address}/web:1 from")
    assert waiting == "Waiting for the operator to check the HotUpgrade shop ..."
    assert "Goes hot: a new image of app" in done.output
    assert "a new image of logs" in done.output
    assert "spec.handoff.callsItself: false" in done.output
    spec = operated.server.get("hotupgrades", "shop", "shop")["spec"]
    assert (spec["container"], spec["command"]) == ("app", SERVER)
    assert spec["artifact"] == {"source": {"oci": {}}}
    assert spec.keys() == {"workloadRef", "container", "command", "artifact"}
    assert "add `overlap: Auto` to spec.handoff" in done.output  # there is no terminal to ask at
    template = operated.server.get("deployments", "shop", "shop")["spec"]["template"]
    assert template["metadata"]["labels"] == {"app": "shop", "hotupgrade.io/name": "shop"}
    again = await operated.run("enable", "deploy/shop")
    assert "hotupgrade/shop unchanged\ndeployment/shop unchanged" in again.output
    ours = [each for each in writes(front) if not each[1].startswith("events")]
    assert ours == [("POST", "hotupgrades"), ("PATCH", "deployments/shop")]


@pytest.mark.parametrize("options", [(), ("--dry-run",)])
async def test_namespace_that_the_chart_excludes_is_refused(plugin, front, options):
    await deploy(plugin, SIDECAR)
    front.refusal = f"a policy denied request: {NOT_SERVED} shop: add it"
    done = await plugin.run("enable", "deploy/shop", *options)
    assert (done.code, writes(front)) == (1, [])
    assert f"cannot enable deployment/shop: {NOT_SERVED} shop: add it" in done.error


async def test_dry_run_needs_no_right_to_write(plugin, front):
    await deploy(plugin, SIDECAR)
    front.refusal = "the user cannot create hotupgrades"
    assert (await printed_spec(plugin))["container"] == "logs"


async def test_scope_image_is_written_and_its_costs_are_named(plugin, images):
    await deploy(plugin, app(images.open))
    done = await plugin.run(*DRY, "--scope", "image")
    artifact = next(yaml.safe_load_all(done.output))["spec"]["artifact"]
    assert artifact == {"source": {"oci": {"scope": "Image"}}}
    assert "Goes hot: any new image of app" in done.output
    assert "Costs: two starts, two drains and two restarts" in done.output


@pytest.mark.parametrize("command", [["python3", "server.py"], ["node", "server.js"]])
async def test_folder_goes_hot_with_the_whole_image_and_no_written_scope(plugin, images, command):
    await deploy(plugin, app(images.open, command=command))
    done = await plugin.run(*DRY, "--overlap", "Auto")
    assert next(yaml.safe_load_all(done.output))["spec"]["artifact"] == {"source": {"oci": {}}}
    assert "Goes hot: any new image of app" in done.output


async def test_scope_stays_if_the_chart_does_not_allow_whole_images(operated, images):
    await deploy(operated, app(images.open))
    assert (await operated.run("enable", "deploy/shop")).code == 0
    done = await operated.run("enable", "deploy/shop", "--scope", "Image")
    assert done.code == 1
    assert "so its scope stays Path" in done.error
    assert "images.whole" in done.error
    artifact = operated.server.get("hotupgrades", "shop", "shop")["spec"]["artifact"]
    assert artifact == {"source": {"oci": {}}}


@pytest.mark.parametrize(
    ("artifact", "why"),
    [
        (None, "does not follow the image"),
        ({"source": {"oci": {"ref": "web:2"}}}, "does not follow the image"),
        ({"source": {"oci": {"path": "/app"}}}, "remove `replaces` and `source.oci.path`"),
        ({"source": {"oci": {}}, "replaces": "/app"}, "remove `replaces` and `source.oci.path`"),
    ],
)
def test_scope_image_needs_a_followed_image_without_a_path(artifact, why):
    with pytest.raises(CannotEnable, match=why):
        with_scope(artifact, OciScope.IMAGE)


async def test_rollback_window_is_an_option(plugin, images):
    await deploy(plugin, app(images.open))
    spec = await printed_spec(plugin, "--rollback-window", "0", "--overlap", "Allow")
    expected = {"overlap": "Allow", "rollbackWindowSeconds": 0}
    assert spec["handoff"] == expected
    with pytest.raises(SystemExit):
        parser().parse_args(["enable", "deployment/shop", "--rollback-window", "1m"])


def test_hot_upgrade_is_the_one_that_the_manual_shows():
    page = (ROOT / "docs/upgrade.md").read_text().partition("## Enable it")[2]
    shown = yaml.safe_load(page.partition("```yaml")[2].partition("```")[0])["spec"]
    found = {"container": "web", "command": ["python3", "server.py"]}
    found["handoff"] = {"overlap": "Auto"}
    assert shown == new_spec("Deployment", "web") | found


async def test_workload_stays_without_an_operator(plugin, front, images):
    await deploy(plugin, app(images.open))
    done = await plugin.run("enable", "deployment/shop", "--timeout", "1")
    assert done.code == 1
    assert "within 1 s, so the workload was not changed" in done.error
    assert writes(front) == [("POST", "hotupgrades")]


async def test_dry_run_prints_manifests_that_lint_accepts(plugin, front, images, tmp_path):
    texts = [{"name": "A", "value": "y"}, {"name": "COMMIT", "value": "12e34"}]
    await deploy(plugin, app(images.open, env=texts))
    done = await plugin.run(*DRY)
    (tmp_path / "shop.yaml").write_text(done.output)
    checked = await linted(str(tmp_path / "shop.yaml"))
    assert (checked.code, writes(front)) == (0, []), checked.output
    assert "HotUpgrades checked: 1; errors: 0" in checked.output
    assert "resourceVersion" not in done.output


@pytest.mark.parametrize(
    ("process", "container", "command"),
    [
        ({"Entrypoint": None, "Cmd": ["node", "a.js"]}, {}, ["node", "a.js"]),
        ({"Entrypoint": ["/run.sh"], "Cmd": ["serve"]}, {"args": ["work"]}, ["/run.sh"]),
        ({"Cmd": ["sh", "-c", "a $(id) $$ $B"]}, {}, ["sh", "-c", "a $$(id) $$$ $B"]),
        ({"Cmd": ["node"]}, {"command": ["/own"]}, None),
    ],
)
async def test_command_is_what_the_kubelet_would_run(plugin, images, process, container, command):
    images.push("2", **process)
    await deploy(plugin, app(images.open, "2", **container))
    assert (await printed_spec(plugin)).get("command") == command


async def test_image_of_several_platforms_by_tag_and_one_of_them_by_digest(plugin, images):
    names = ("unknown/unknown", "linux/arm64", "linux/amd64")
    platforms = {name: images.push("part", Cmd=[f"/{name}"]) for name in names}
    images.push_index("all", platforms)
    await deploy(plugin, app(images.open, "all"))
    assert (await printed_spec(plugin))["command"] == ["/linux/amd64"]
    await deploy(plugin, app(images.open, f"1@{platforms['linux/arm64']['digest']}"))
    assert (await printed_spec(plugin))["command"] == ["/linux/arm64"]


@pytest.mark.parametrize("kind", ["password", "token"])
async def test_registry_gets_the_users_login(plugin, images, logins, kind):
    registry = getattr(images, kind)
    await deploy(plugin, app(registry))
    refused = await plugin.run(*DRY)
    assert f"needs credentials: run `docker login {registry.address}`; or name it" in refused.error
    assert (await printed_spec(plugin, "--command", "node 'a b.js'"))["command"] == [
        "node",
        "a b.js",
    ]
    log_in(logins, registry, "wrong")
    assert "refuses your credentials" in (await plugin.run(*DRY)).error
    log_in(logins, registry)
    assert (await printed_spec(plugin))["command"] == SERVER


@pytest.mark.parametrize(
    ("of_image", "spec", "written"),
    [
        ("QUIT", NAMED, "SIGQUIT"),
        ("3", NAMED, "SIGQUIT"),
        ("", NAMED, None),
        ("SIGQUIT", {**NAMED, "handoff": {"stopSignal": "SIGTERM"}}, "SIGTERM"),
        ("SIGQUIT", {"artifact": {"source": {"oci": {}}}}, None),  # the operator asks each image
    ],
)
async def test_named_version_gets_the_signal_of_the_image(plugin, images, of_image, spec, written):
    images.push("signal", Entrypoint=SERVER, StopSignal=of_image)
    await deploy(plugin, app(images.open, "signal"))
    stored = {"metadata": {"name": "shop"}, "spec": new_spec("Deployment", "shop") | spec}
    await plugin.server.put(kind_of("hotupgrades"), "shop", stored)
    assert (await printed_spec(plugin)).get("handoff", {}).get("stopSignal") == written


async def test_public_image_needs_a_token_but_no_login(plugin, images, monkeypatch):
    monkeypatch.setattr(images.tokens, "anonymous", True)
    await deploy(plugin, app(images.token))
    assert (await printed_spec(plugin))["command"] == SERVER


async def test_login_of_podman(plugin, images, tmp_path):
    log_in(tmp_path / "containers/auth.json", images.password)
    await deploy(plugin, app(images.password))
    assert (await printed_spec(plugin))["command"] == SERVER


async def test_login_of_a_credential_helper(plugin, images, logins, tmp_path, monkeypatch):
    logins.write_text(json.dumps({"credHelpers": {images.token.address: "test"}}))
    await deploy(plugin, app(images.token))
    with pytest.warns(UserWarning, match="docker-credential-test not installed"):
        assert "docker-credential-test" in (await plugin.run(*DRY)).error
    helper = tmp_path / "docker-credential-test"
    helper.write_text(f"#!/bin/sh\necho '{json.dumps({'Username': USER, 'Secret': PASSWORD})}'\n")
    helper.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    assert (await printed_spec(plugin))["command"] == SERVER


@pytest.mark.parametrize(
    ("container", "pod", "options", "why"),
    [
        ({}, {}, (), "which container is the app: --container must be one of logs, app"),
        ({}, {}, ("-c", "x"), "there is no container x"),
        ({"tag": "none"}, {}, ("-c", "app"), "does not have it: push it"),
        ({"tag": "cmd", "args": ["a"]}, {}, ("-c", "app"), "rename `args` to `command`"),
        ({}, {}, ("-c", "logs", "--command", "/x"), "has a command, which wins"),
        ({}, {"hostNetwork": True}, ("-c", "app"), "hostNetwork pods share the node's ports"),
        ({}, {}, ("--name", "web"), "the HotUpgrade web is for another workload"),
    ],
)
async def test_refusal_changes_nothing(plugin, front, images, container, pod, options, why):  # noqa: PLR0917
    images.push("cmd", Cmd=["sh"])
    await deploy(plugin, SIDECAR, app(images.open, **container), **pod)
    done = await plugin.run("enable", "deployment/shop", *options)
    told = [line for line in done.error.splitlines() if not line.startswith("Reading the command")]
    assert (done.code, len(told), writes(front)) == (1, 1, [])
    assert why in done.error


@pytest.mark.parametrize("workload", ["web", "job/web", "deployment/"])
def test_workload_needs_its_kind(workload, capsys):
    with pytest.raises(SystemExit):
        parser().parse_args(["enable", workload])
    assert "must be deployment/NAME" in capsys.readouterr().err


async def test_stateful_set_gets_no_second_process_until_the_user_allows_it(plugin, images):
    await deploy(plugin, app(images.open))
    spec = plugin.server.get("deployments", "shop", "shop")["spec"]
    body = {"metadata": {"name": "shop"}, "spec": spec}
    await plugin.server.put(kind_of("statefulsets"), "shop", body)
    for options, overlap in (((), None), (("--overlap", "allow"), "Allow")):
        done = await plugin.run("enable", "sts/shop", *DRY[2:], *options)
        assert next(yaml.safe_load_all(done.output))["spec"]["handoff"].get("overlap") == overlap
        assert ("stops first" in done.output, "--overlap Allow" in done.output) == (
            not overlap,
        ) * 2


async def test_scope_is_path_if_the_chart_does_not_allow_the_chosen_one(operated, front, images):
    front.warning = NO_SCOPE_IMAGE  # as the chart's policy
    hook = {"preStop": {"exec": {"command": ["/drain"]}}}
    await deploy(operated, app(images.open, lifecycle=hook))
    done = await operated.run("enable", "deploy/shop", "--overlap=Never")
    assert done.code == 0, done.error
    assert "The old process stops first" in done.output
    assert "images.whole: true" in done.output
    spec = operated.server.get("hotupgrades", "shop", "shop")["spec"]
    assert (spec["artifact"], spec["handoff"]["overlap"]) == ({"source": {"oci": {}}}, "Never")


async def test_lint_says_what_releases_of_a_chart_without_a_hot_upgrade_would_do(tmp_path):
    names = ("rabbitmq", "node-exporter")
    (tmp_path / "chart.yaml").write_text(
        "\n---\n".join(json.dumps(CHARTS[name][0].workload(1)) for name in names)
    )
    done = await linted(str(tmp_path / "chart.yaml"))
    assert done.code == 0, done.output + done.error
    for part in (
        "statefulset/web:\n    `enable` would choose scope Image",
        "Init container copy runs again",
        "not replaced automatically, because it may have migrated the data in /data",
        "daemonset/web:\n    Warn: it cannot go hot",
    ):
        assert part in done.output


@pytest.mark.parametrize(("typed", "overlap"), [(b"maybe\nNo\n", "Never"), (b"y\n", "Auto")])
async def test_person_at_a_terminal_is_asked_about_two_copies(operated, front, typed, overlap):
    front.warning = NO_SCOPE_IMAGE  # as the chart's policy
    await deploy(operated, SIDECAR)
    ours, theirs = os.openpty()
    os.write(ours, typed)
    words = ("enable", "deploy/shop", "--kubeconfig", operated.kubeconfig)
    process = await asyncio.create_subprocess_exec(PLUGIN, *words, stdin=theirs, stdout=theirs)
    assert await asyncio.wait_for(process.wait(), 120) == 0
    assert b"May two copies" in os.read(ours, 4096)
    os.close(ours)
    os.close(theirs)
    spec = operated.server.get("hotupgrades", "shop", "shop")["spec"]
    assert spec["handoff"].get("overlap") == overlap


@pytest.mark.parametrize(
    ("warning", "what"), [("", "any new image"), (NO_SCOPE_IMAGE, "a new image")]
)
async def test_dry_run_chooses_the_scope_that_the_chart_allows(plugin, front, warning, what):
    await deploy(plugin, SIDECAR)
    front.warning = warning
    assert (await printed_spec(plugin, "--overlap=Never"))["artifact"]["source"]["oci"] == {}
    assert f"Goes hot: {what}" in (await plugin.run(*DRY, "--overlap=Never")).output


async def isolate(plugin):
    spec = {"podSelector": {"matchLabels": {"app": "shop"}}, "ingress": [{"ports": [{"port": 80}]}]}
    policy = {"metadata": {"name": "of-chart"}, "spec": spec}
    await plugin.server.put(kind_of("networkpolicies"), "shop", policy)


async def test_operator_opens_the_agents_port_if_a_policy_blocks_it(plugin):
    await deploy(plugin, SIDECAR)
    assert "networkPolicy" not in await printed_spec(plugin)
    await isolate(plugin)
    assert (await printed_spec(plugin))["networkPolicy"] == {"mode": "Manage"}


async def test_user_without_the_right_gets_a_policy_that_opens_the_port(plugin, front):
    await deploy(plugin, SIDECAR)
    await isolate(plugin)
    front.failures = {"selfsubjectaccessreviews": 403}
    assert "networkPolicy" not in await printed_spec(plugin)
    said, _, policy = (await plugin.run(*DRY[:3])).output.partition("blocks all clients:")
    assert "Warn: NetworkPolicy of-chart" in said
    await plugin.server.put(kind_of("networkpolicies"), "shop", yaml.safe_load(policy))
    assert "NetworkPolicy" not in (await plugin.run(*DRY[:3])).output


async def test_existing_hot_upgrade_gets_the_settings_for_a_stop_that_it_lacks(operated, front):
    front.warning = NO_SCOPE_IMAGE  # as the chart's policy
    await deploy(operated, SIDECAR)
    assert (await operated.run("enable", "deploy/shop", "--rollback-window=30")).code == 0
    done = await operated.run("enable", "deploy/shop", "--overlap=Never")
    assert done.code == 0, done.error
    assert "spec.handoff.shortenGap is true" in done.output
    assert "Only new pods get a twin" not in done.output  # the chart does not allow scope Image
    spec = operated.server.get("hotupgrades", "shop", "shop")["spec"]
    assert (spec["handoff"]["shortenGap"], spec["handoff"]["rollbackWindowSeconds"]) == (True, 30)
    assert spec["artifact"] == {"source": {"oci": {}}}


@pytest.mark.parametrize(
    "status", [{"rejectedRevision": "bad"}, {"updateRevision": "new", "stableRevision": "image"}]
)
async def test_spec_stays_during_a_release_and_after_a_failed_one(plugin, status):
    await deploy(plugin, SIDECAR)
    spec = new_spec("Deployment", "shop") | {"container": "logs", "handoff": {"overlap": "Never"}}
    stored = {"metadata": {"name": "shop"}, "spec": spec, "status": status}
    await plugin.server.put(kind_of("hotupgrades"), "shop", stored)
    done = await plugin.run(*DRY[:3])
    assert "hotupgrade/shop unchanged" in done.output
    assert "Run this command again when it has ended" in done.output
