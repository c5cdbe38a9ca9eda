"""`make test-releases`: what the latest release began goes on after `helm upgrade` to this code.

Each test needs a cluster of its own, in which no operator is installed.
"""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from hotupgrade_api.pod_layout import AGENT_CONTAINER
from hotupgrade_kubectl.preflight.former_release import ARTIFACT
from tests.cluster.images import archive, catalogue, names, released
from tests.contract.releases import LATEST
from tests.e2e import ledger, manifests, under_way
from tests.e2e.cluster import WAIT_SECONDS, until
from tests.e2e.leader import leader
from tests.e2e.ledger import LedgerImages
from tests.e2e.load import Load
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import OPERATOR_NAMESPACE, Namespace
from tests.e2e.node import processes_of
from tests.e2e.pipeline import PLUGIN
from tests.e2e.registry import PULL_SECRET, pull_secret
from tests.e2e.release import NAME, helm, injects
from tests.e2e.workload import response
from tests.functional.launcher_process import ROOT, go_server
from tools.chart import CHART

COMMIT = LATEST.name
SECONDS = 300.0
# By the state in which the release leaves an app whose stable version is v2: the wanted version,
# the reason of Ready, and what the pods serve.
STATES = {
    "stable": ("v2", "Upgraded", ["v2"]),
    "paused": ("v4", "Paused", ["v2", "v4"]),
    "rejected": ("exit", "ProcessExited", ["v2"]),
}
KEEPS_DATA = {"overlap": "Never", "goBack": "Never"}
UPGRADE_OPTION = "--reset-then-reuse-values"
LINT = ("lint", "--cluster", "--all-namespaces")
CONFIG_MAP = "settings"
# With these, a rolling update fails no request.
PRE_STOP, GRACE_SECONDS = {"preStop": {"sleep": {"seconds": 5}}}, 30


@dataclass(frozen=True)
class App:
    """scope: of a followed image. If it is empty, the spec names each version, and the image's own
    program is v1. sleeps: before it stops. title: begins its name, in place of the state."""

    state: str
    scope: str = ""
    kind: str = "Deployment"
    has_data: bool = False
    sleeps: bool = False
    has_config_map: bool = False
    title: str = ""

    @property
    def name(self):
        return f"{self.title or self.state}-{self.scope or 'named'}-{self.kind}".lower()


NAMED = [
    *(App(state) for state in STATES),
    *(App(state, kind="StatefulSet", has_data=True) for state in ("stable", "paused")),
]
EVERY = [
    *NAMED,
    *(App(state, "Path") for state in STATES),
    App("paused", "Path", "StatefulSet"),
    App("paused", "Image"),
    App("stable", "Image"),
]


class Apps:
    def __init__(self, namespace, registry, artifacts, every):
        self.namespace, self.artifacts, self.every = namespace, artifacts, every
        namespace.apply(pull_secret())
        namespace.put("ConfigMap", CONFIG_MAP, UNUSED="1")
        self.images = {each: registry.push(each, each) for each in ("v2", "v4", "exit")}
        self.images["v1"] = registry.push_server("v1", go_server("v1"))
        self.replicas = {app: len(STATES[app.state][2]) for app in every}

    def apply(self, app, version, image="v1"):
        """image: the version in the image of an app whose spec names each version."""
        pauses = app.state == "paused" and version == "v4"
        options = Options(
            replicas=self.replicas[app],
            steps=({"setPods": 1}, {"pause": {}}) if pauses else (),
            handoff={"readyTimeoutSeconds": 60, **(KEEPS_DATA if app.has_data else {})},
            health={"periodSeconds": 2, "timeoutSeconds": 10},
            pull_secrets=(PULL_SECRET,),
        )
        server = replace(GO, image=self.images[version if app.scope else image])
        named = None if app.scope or version == "v1" else self.artifacts.spec(version, version)
        resource = manifests.hot_upgrade(app.name, server, options, named, app.kind)
        if app.scope:
            is_default = (app.scope, app.kind) == ("Path", "Deployment")
            source = {} if is_default else {"scope": app.scope}
            resource["spec"]["artifact"] = {"source": {"oci": source}}
        workload = manifests.deployment(app.name, server, options, app.kind)
        pod = workload["spec"]["template"]["spec"]
        (container,) = pod["containers"]
        if app.sleeps:
            container["lifecycle"], pod["terminationGracePeriodSeconds"] = PRE_STOP, GRACE_SECONDS
        if app.has_config_map:
            container["envFrom"] = [{"configMapRef": {"name": CONFIG_MAP}}]
        container["readinessProbe"] |= {"periodSeconds": 3, "timeoutSeconds": 10}
        self.namespace.apply(resource, manifests.service(app.name), workload)

    def bring_into_states(self):
        self.release([app for app in self.every if not app.scope], "v1")
        self.release(self.every, "v2")
        for app in self.every:
            self.apply(app, STATES[app.state][0])
        self.until_in_states()

    def until_in_states(self, apps=None):
        for app in apps or self.every:
            self.until(app, *STATES[app.state][1:])

    def until_statuses_are_new(self):
        def are_new():
            """Only the new operator writes this field."""
            return all(self.namespace.status(app.name).about for app in self.every)

        self.namespace.until("the new operator has written each status", are_new, SECONDS)

    def supersede(self, app):
        """Sets an image with the program v4, while the spec still names v2."""
        self.apply(app, "v2", image="v4")
        self.namespace.kubectl("rollout", "status", app.kind, app.name, f"--timeout={SECONDS}s")
        self.until(app, "Superseded", ["v4"])

    def remove_artifact(self, app, version_of_image):
        patch = json.dumps({"spec": {"artifact": None}})
        self.namespace.kubectl("patch", "hotupgrade", app.name, "--type=merge", "--patch", patch)
        self.until(app, "Upgraded", [version_of_image])

    def process_ids(self, app):
        pods = self.namespace.pods(app.name)
        return {each.pid for pod in pods for each in processes_of(pod.uid, "server")}

    def release(self, apps, version):
        for app in apps:
            self.apply(app, version)
        for app in apps:
            self.until_all_run(app, version)

    def until(self, app, reason, versions):
        def reached():
            ready, pods = self.namespace.condition(app.name, "Ready"), self.namespace.pods(app.name)
            settled = ready and ready.reason == reason and all(p.ready and p.revision for p in pods)
            return settled and sorted(map(response, pods)) == versions

        self.namespace.until(f"{app.name} is {reason} with {versions}", reached, SECONDS)

    def until_all_run(self, app, version):
        self.until(app, "Upgraded", [version] * self.replicas[app])
        self.namespace.kubectl("rollout", "status", app.kind, app.name, f"--timeout={SECONDS}s")

    def add_pods(self, apps):
        """Scales each up by one. Returns the version with which each new pod became ready."""
        known = {pod.uid for app in apps for pod in self.namespace.pods(app.name)}
        for app in apps:
            self.replicas[app] += 1
            self.namespace.kubectl("scale", app.kind, app.name, f"--replicas={self.replicas[app]}")

        def first_answer(app):
            def new_pod():
                pods = self.namespace.pods(app.name)
                return next((p for p in pods if p.ready and p.uid not in known), None)

            return response(self.namespace.until(f"a new pod of {app.name}", new_pod, SECONDS))

        return {app.name: first_answer(app) for app in apps}

    def identities(self):
        """A whole image restarts containers."""
        return {
            (pod.name, pod.uid) if app.scope == "Image" else pod.identity
            for app in self.every
            for pod in self.namespace.pods(app.name)
        }


def deploy_chart(namespace, chart, tag, *options):
    tags = f"--set-string=image.operator.tag={tag},image.agent.tag={tag}"
    done = helm("upgrade", NAME, str(chart), tags, "--wait", "--timeout=10m", *options)
    assert done.returncode == 0, done.stderr

    def has_taken_over():
        pods = namespace.cluster.list("pod", OPERATOR_NAMESPACE)
        tags = {pod["spec"]["containers"][0]["image"].rpartition(":")[2] for pod in pods}
        return tags == {tag} and leader(namespace.cluster) and injects(namespace)

    namespace.until(f"only the operator {tag} runs", has_taken_over, SECONDS)


def until_listed(namespace, checks):
    """Waits until `lint` asks for an action in exactly these apps, each with its check."""
    wanted = {(f"{namespace.name}/{app.name}", check) for app, check in checks.items()}
    outputs = []

    def is_listed():
        command = (PLUGIN, *LINT, "--output=json")
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.stdout, done.stderr
        outputs.append(done.stdout)
        return wanted == {
            (name, each["check"])
            for name, findings in json.loads(done.stdout)["preflight"].items()
            for each in findings
            if each["level"] == "Block" or each["check"] == ARTIFACT
        }

    until(f"lint lists {sorted(wanted)}", is_listed, WAIT_SECONDS, lambda: outputs[-1])


def stop_all(loads):
    """Returns the errors of those that had some, and the versions of each."""
    reports = {name: load.stop() for name, load in loads.items()}
    errors = {name: each.errors for name, each in reports.items() if each.failed}
    return errors, {name: {*each.versions} for name, each in reports.items()}


def install(namespace, file):
    archive.write(file, released.images(COMMIT), catalogue.bases())
    subprocess.run(["ctr", "images", "import", "--local", file], check=True, capture_output=True)
    values = ["image.registry=localhost", "images.all=true"]
    options = ("--install", "--create-namespace", f"--set={','.join(values)}")
    deploy_chart(namespace, released.sources(COMMIT) / "charts/hotupgrade", COMMIT, *options)


def assert_runs_released_programs(namespace, pod):
    containers = namespace.get("pod", pod.name)["spec"]["initContainers"]
    agent = next(each for each in containers if each["name"] == AGENT_CONTAINER)
    assert agent["image"] == names.reference("agent", COMMIT), pod.name

    def has_launchers():
        """A twin may be restarting."""
        found = [p for p in processes_of(pod.uid, "hotupgrade-launcher") if p.command[1] == "run"]
        with suppress(OSError):
            files = {Path(f"/proc/{each.pid}/exe").read_bytes() for each in found}
            return files == {released.launcher(COMMIT).read_bytes()}

    namespace.until(f"{pod.name} runs only launchers of {COMMIT}", has_launchers)


def test_steps_of_the_changelog_fail_no_request_and_replace_no_pod_unasked(
    cluster, images, artifacts, tmp_path
):
    """A binary, an image and a database are in the middle of an upgrade. The binary uses a
    ConfigMap, so it needs new pods afterwards. Another binary is superseded, and needs an edit."""
    newest = (ROOT / "CHANGELOG.md").read_text().split("\n## ")[1]
    assert UPGRADE_OPTION in newest and " ".join(LINT) in newest
    namespace = Namespace(cluster, "default")
    install(namespace, tmp_path / "images.tar")
    configured = App("paused", sleeps=True, has_config_map=True)
    paused = [configured, App("paused", "Path", sleeps=True)]
    at_rest = [App("stable"), App("rejected")]
    superseded = App("stable", title="superseded")
    apps = Apps(namespace, images, artifacts, [*paused, *at_rest, superseded])
    database = under_way.HalfWay(cluster, LedgerImages(images))
    with namespace.at_end, database.namespace.at_end:
        apps.bring_into_states()
        apps.supersede(superseded)
        database.begin()
        before = apps.identities()
        old_pods = [pod for app in apps.every for pod in namespace.pods(app.name)]
        loads = {app.name: Load(namespace, app.name, rate=5) for app in apps.every}
        loads[ledger.NAME] = Load(database.namespace, ledger.NAME, rate=5, timeout="60s")
        processes = apps.process_ids(superseded)

        until_listed(namespace, {configured: "PodsCapable", superseded: "Spec"})
        deploy_chart(namespace, CHART, names.TAG, UPGRADE_OPTION)
        apps.until_statuses_are_new()
        apps.until_in_states([*paused, *at_rest])
        apps.until(superseded, "Superseded", ["v4"])
        assert namespace.condition(superseded.name, "Ready").status == "False"
        until_listed(namespace, {configured: "PodsCapable", superseded: "Spec"})
        apps.remove_artifact(superseded, "v4")
        assert apps.process_ids(superseded) == processes != set()
        for app in paused:
            namespace.request(app.name, "promote")
        for app in paused:
            apps.until_all_run(app, "v4")
        database.finish()
        until_listed(namespace, {configured: "PodsCapable"})
        apps.release(at_rest, "v4")
        assert apps.identities() == before, namespace.diagnostics()
        for pod in old_pods:
            assert_runs_released_programs(namespace, pod)
        for pod in database.kept:
            assert_runs_released_programs(database.namespace, pod)

        namespace.kubectl("rollout", "restart", *(f"deployment/{app.name}" for app in paused))
        for app in paused:
            namespace.kubectl("rollout", "status", app.kind, app.name, f"--timeout={SECONDS}s")
            apps.until_all_run(app, "v4")
        until_listed(namespace, {})
        renewed = apps.identities()
        assert {name for name, *_ in renewed & before} == {
            pod.name for app in (*at_rest, superseded) for pod in namespace.pods(app.name)
        }
        apps.release(paused, "v2")
        assert apps.identities() == renewed
        errors, versions = stop_all(loads)
    assert errors == {}
    assert len(versions.pop(ledger.NAME)) == 2
    assert versions == {
        app.name: {"v4"} if app is superseded else {"v2", "v4"} for app in apps.every
    }


def test_upgrades_in_every_state_go_on_without_an_edit(cluster, images, artifacts, tmp_path):
    namespace = Namespace(cluster, "default")
    install(namespace, tmp_path / "images.tar")
    apps = Apps(namespace, images, artifacts, EVERY)
    apps.bring_into_states()
    before = apps.identities()
    old_pods = [pod for app in EVERY for pod in namespace.pods(app.name)]

    with namespace.at_end:
        begun = under_way.deploy_all(cluster, LedgerImages(images))
        for each in begun:
            namespace.at_end.enter_context(each.namespace.at_end)
        with ThreadPoolExecutor() as threads:
            list(threads.map(under_way.UnderWay.begin, begun))
        # The clients of an app with data wait while its pod stops first.
        loads = {app.name: Load(namespace, app.name, rate=5, timeout="60s") for app in EVERY}
        deploy_chart(namespace, CHART, names.TAG, UPGRADE_OPTION)

        assert apps.add_pods(NAMED) == {app.name: "v2" for app in NAMED}
        for app in EVERY:
            _, reason, versions = STATES[app.state]
            apps.until(app, reason, ["v2"] * (app in NAMED) + versions)
        # The workload has recorded the version. The next release creates the HotUpgrade again.
        orphan = App("stable")
        namespace.kubectl("delete", "hotupgrade", orphan.name)
        assert apps.add_pods([orphan]) == {orphan.name: "v2"}
        paused = [app for app in EVERY if app.state == "paused"]
        for app in paused:
            namespace.request(app.name, "promote")
        for app in paused:
            apps.until_all_run(app, "v4")
        apps.release([App("stable", "Image")], "v4")
        errors, served = stop_all(loads)
        assert errors == {}
        left = [app for app in EVERY if app not in paused and app.scope != "Image"]
        assert served == {app.name: {"v2"} if app in left else {"v2", "v4"} for app in EVERY}
        for each in begun:
            each.finish()
            for pod in each.kept:
                assert_runs_released_programs(each.namespace, pod)
    apps.release(left, "v4")
    assert before - apps.identities() == set(), namespace.diagnostics()
    for pod in old_pods:
        assert_runs_released_programs(namespace, pod)
    assert apps.add_pods(NAMED) == {app.name: "v4" for app in NAMED}
