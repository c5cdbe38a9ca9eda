"""`make test-releases`: what a released commit began goes on after `helm upgrade` to this checkout.

It needs a cluster of its own for each commit, which the variable RELEASE names.
"""

import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from hotupgrade_api.pod_layout import AGENT_CONTAINER
from tests.cluster.images import archive, catalogue, names, released
from tests.e2e import manifests, under_way
from tests.e2e.leader import leader
from tests.e2e.ledger import LedgerImages
from tests.e2e.load import Load
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import OPERATOR_NAMESPACE, Namespace
from tests.e2e.node import processes_of
from tests.e2e.registry import PULL_SECRET, pull_secret
from tests.e2e.release import NAME, helm, injects
from tests.e2e.workload import response
from tests.functional.launcher_process import go_server
from tools.chart import CHART

SECONDS = 300.0
# By the state in which the release leaves an upgrade from v1: its version, and what then serves.
STATES = {"done": ("v2", ["v2"]), "paused": ("v2", ["v1", "v2"]), "rejected": ("exit", ["v1"])}
REASONS = {"done": "Upgraded", "paused": "Paused", "rejected": "ProcessExited"}


@dataclass(frozen=True)
class App:
    """scope: of a followed image; empty if the spec names each version."""

    state: str
    scope: str = ""
    kind: str = "Deployment"

    @property
    def name(self):
        return f"{self.state}-{self.scope or 'named'}-{self.kind}".lower()


FOLLOWED = [*(App(state, "Path") for state in STATES), App("paused", "Path", "StatefulSet")]
# The chart's values and the apps: for the first releases, and for all later ones.
OFFERED = {
    "8e48dcb": ([], [App(state) for state in STATES]),
    "5c3b093": (["enabled", "follow"], [App("paused"), *FOLLOWED]),
}
LATER = (["enabled", "follow", "whole"], [App("paused", "Image"), *FOLLOWED])
WITHOUT_STOP_FIRST = (*OFFERED, "2bf2329")


class Apps:
    def __init__(self, namespace, registry, artifacts):
        self.namespace, self.artifacts = namespace, artifacts
        self.images = {each: registry.push(each, each) for each in ("v2", "v4", "exit")}
        self.images["v1"] = registry.push_server("v1", go_server("v1"))

    def apply(self, app, version):
        options = Options(
            replicas=len(STATES[app.state][1]),
            steps=({"setPods": 1}, {"pause": {}}) if app.state == "paused" else (),
            handoff={"readyTimeoutSeconds": 60},
            health={"periodSeconds": 2, "timeoutSeconds": 10},
            pull_secrets=(PULL_SECRET,),
        )
        server = replace(GO, image=self.images[version if app.scope else "v1"])
        named = None if app.scope or version == "v1" else self.artifacts.spec(version, version)
        resource = manifests.hot_upgrade(app.name, server, options, named, app.kind)
        if app.scope:
            source = {} if app.scope == "Path" else {"scope": app.scope}
            resource["spec"]["artifact"] = {"source": {"oci": source}}
        workload = manifests.deployment(app.name, server, options, app.kind)
        (container,) = workload["spec"]["template"]["spec"]["containers"]
        container["readinessProbe"] |= {"periodSeconds": 3, "timeoutSeconds": 10}
        self.namespace.apply(resource, manifests.service(app.name), workload)

    def until(self, app, reason, versions):
        def reached():
            ready, pods = self.namespace.condition(app.name, "Ready"), self.namespace.pods(app.name)
            settled = ready and ready.reason == reason and all(p.ready and p.revision for p in pods)
            return settled and sorted(map(response, pods)) == versions

        self.namespace.until(f"{app.name} is {reason} with {versions}", reached, SECONDS)

    def until_all_run(self, app, version):
        self.until(app, "Upgraded", [version] * len(STATES[app.state][1]))
        self.namespace.kubectl("rollout", "status", app.kind, app.name, f"--timeout={SECONDS}s")

    def identities(self, app):
        """A whole image restarts containers."""
        return [
            p.uid if app.scope == "Image" else p.identity for p in self.namespace.pods(app.name)
        ]


def deploy_chart(namespace, chart, tag, *options):
    tags = f"--set-string=image.operator.tag={tag},image.agent.tag={tag}"
    done = helm("upgrade", NAME, str(chart), tags, "--wait", "--timeout=10m", *options)
    assert done.returncode == 0, done.stderr

    def has_taken_over():
        pods = namespace.cluster.list("pod", OPERATOR_NAMESPACE)
        tags = {pod["spec"]["containers"][0]["image"].rpartition(":")[2] for pod in pods}
        return tags == {tag} and leader(namespace.cluster) and injects(namespace)

    namespace.until(f"only the operator {tag} runs", has_taken_over, SECONDS)


def install(namespace, commit, switches, file):
    archive.write(file, released.images(commit), catalogue.bases())
    subprocess.run(["ctr", "images", "import", "--local", file], check=True, capture_output=True)
    values = ["image.registry=localhost", "operator.replicas=1"]
    values += [f"images.{each}=true" for each in switches]
    options = ("--install", "--create-namespace", f"--set={','.join(values)}")
    deploy_chart(namespace, released.sources(commit) / "charts/hotupgrade", commit, *options)


def assert_runs_released_programs(namespace, pod, commit):
    containers = namespace.get("pod", pod.name)["spec"]["initContainers"]
    agent = next(each for each in containers if each["name"] == AGENT_CONTAINER)
    assert agent["image"] == names.reference("agent", commit), pod.name

    def has_launchers():
        """A twin may be restarting."""
        found = [p for p in processes_of(pod.uid, "hotupgrade-launcher") if p.command[1] == "run"]
        with suppress(OSError):
            files = {Path(f"/proc/{each.pid}/exe").read_bytes() for each in found}
            return files == {released.launcher(commit).read_bytes()}

    namespace.until(f"{pod.name} runs only launchers of {commit}", has_launchers)


def test_upgrades_go_on_and_no_pod_is_replaced(cluster, images, artifacts, tmp_path):
    commit, namespace = os.environ["RELEASE"], Namespace(cluster, "default")
    switches, every = OFFERED.get(commit, LATER)
    install(namespace, commit, switches, tmp_path / "images.tar")
    namespace.apply(pull_secret())
    apps = Apps(namespace, images, artifacts)
    for app in every:
        apps.apply(app, "v1")
    for app in every:
        apps.until_all_run(app, "v1")
        apps.apply(app, STATES[app.state][0])
    for app in every:
        apps.until(app, REASONS[app.state], STATES[app.state][1])
    before = {app: apps.identities(app) for app in every}

    with namespace.at_end:
        stops_first = commit not in WITHOUT_STOP_FIRST
        begun = under_way.deploy_all(cluster, LedgerImages(images)) if stops_first else []
        for each in begun:
            namespace.at_end.enter_context(each.namespace.at_end)
        with ThreadPoolExecutor() as threads:
            list(threads.map(under_way.UnderWay.begin, begun))
        loads = {app: Load(namespace, app.name, rate=5) for app in every}
        deploy_chart(namespace, CHART, names.TAG, "--reset-then-reuse-values")
        paused = [app for app in every if app.state == "paused"]
        for app in paused:
            apps.until(app, "Paused", STATES["paused"][1])
            namespace.request(app.name, "promote")
        for app in paused:
            apps.until_all_run(app, "v2")
        others = [app for app in every if app not in paused]
        for app in others:
            apps.until(app, REASONS[app.state], STATES[app.state][1])
        failed = {app: load.stop().failed for app, load in loads.items()}
        for each in begun:
            each.finish()
            for pod in each.kept:
                assert_runs_released_programs(each.namespace, pod, commit)
    assert {app: apps.identities(app) for app in every} == before, namespace.diagnostics()
    assert not any(failed.values()), failed
    for pod in (pod for app in every for pod in namespace.pods(app.name)):
        assert_runs_released_programs(namespace, pod, commit)

    for app in others:  # the next version may need new pods, but it must arrive
        apps.apply(app, "v4")
    for app in others:
        apps.until_all_run(app, "v4")
