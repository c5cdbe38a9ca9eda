"""`make e2e-nodes`: one of two nodes is drained, tainted or lost in each phase of an upgrade,
and drained between two releases.

Kubernetes takes a minute to notice a lost node. So each test has an app for each phase.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial

import pytest

from tests.cluster import layout
from tests.cluster.second_node import SecondNode
from tests.e2e import manifests
from tests.e2e.app import BROKEN, CANARY, FIRST, SECOND, App, pushed
from tests.e2e.cluster import TIMEOUT, Cluster, Object, until
from tests.e2e.load import Load
from tests.e2e.registry import pull_secret
from tests.e2e.release import DEPLOYMENT, await_operator

STAYS, GOES = layout.FIRST.name, layout.SECOND.name
ONE_ON_EACH_NODE = {
    "maxSkew": 1,
    "topologyKey": "kubernetes.io/hostname",
    "whenUnsatisfiable": "DoNotSchedule",
    "nodeTaintsPolicy": "Honor",
}
DARK_SECONDS = 15  # for so long, the new process of the app "starting" gets no users


@pytest.fixture(scope="module")
def node(cluster, operator, images) -> SecondNode:
    """It comes after the operator, whose pods therefore stay."""
    added = SecondNode(cluster.layout)
    added.start(["docker-registry", "serve", str(images.config)])  # nodes pull from loopback
    until(f"{GOES} is Ready", lambda: taints(cluster) == set())
    return added


def taints(cluster: Cluster) -> set[str] | None:
    """The effects of those of the second node. None until that has registered."""
    for each in cluster.list_all_namespaces("node"):
        if each["metadata"]["name"] == GOES:
            return {taint["effect"] for taint in each["spec"].get("taints", [])}
    return None


@contextmanager
def drained(cluster: Cluster, _: SecondNode) -> Iterator[None]:
    try:
        cluster.kubectl("drain", GOES, "--ignore-daemonsets", "--delete-emptydir-data", TIMEOUT)
        yield
    finally:
        cluster.kubectl("uncordon", GOES)


@contextmanager
def tainted(effect: str, cluster: Cluster, _: SecondNode) -> Iterator[None]:
    cluster.kubectl("taint", "node", GOES, f"dedicated=batch:{effect}")
    try:
        yield
    finally:
        cluster.kubectl("taint", "node", GOES, "dedicated-")


@contextmanager
def lost(cluster: Cluster, node: SecondNode) -> Iterator[None]:
    node.cut_off()
    try:
        until(f"{GOES} is unreachable", lambda: taints(cluster))
        yield
    finally:
        node.reconnect()
        until(f"{GOES} is Ready again", lambda: taints(cluster) == set())


TROUBLES = {
    "drain": drained,
    "NoSchedule": partial(tainted, "NoSchedule"),
    "NoExecute": partial(tainted, "NoExecute"),
    "loss": lost,
}


def deploy(app: App, version: str) -> None:
    wanted, workload = app.manifests(version)
    pod = workload["spec"]["template"]["spec"]
    selector = {"labelSelector": workload["spec"]["selector"]}
    if app.kind == "DaemonSet":  # without surge, Kubernetes itself waits for a lost node
        surges = {"maxSurge": 1, "maxUnavailable": 0}
        workload["spec"]["updateStrategy"] = {"rollingUpdate": surges}
    else:
        pod["topologySpreadConstraints"] = [ONE_ON_EACH_NODE | selector]
    if app.name == "starting":
        pod["containers"][0]["readinessProbe"]["initialDelaySeconds"] = DARK_SECONDS
    app.namespace.apply(wanted, workload)


@pytest.mark.parametrize("trouble", TROUBLES)
def test_upgrades_end_without_the_node_and_its_pods_catch_up(trouble, namespace, images, node):
    app = App(namespace, pushed(images))
    before = replace(app, name="before")
    named = replace(app, name="named", scope="")
    starting = replace(app, name="starting", kind="DaemonSet")
    paused = replace(app, name="paused", kind="DaemonSet", steps=CANARY)
    long_window = {"rollbackWindowSeconds": 3600}
    window = replace(app, name="window", steps=({"setPods": 2},), handoff=long_window)
    rejected = replace(app, name="rejected", kind="DaemonSet")
    ordered = replace(app, name="ordered", kind="StatefulSet", steps=CANARY)
    apps = (before, named, starting, paused, window, rejected, ordered)
    namespace.apply(pull_secret())
    for each in apps:
        deploy(each, FIRST)
    for each in apps:
        each.until_all_run(FIRST)
    staying = {each.name: set(each.answers(STAYS)) for each in apps}
    assert {len(uids) for uids in staying.values()} == {1}

    for each in (paused, window, ordered):
        deploy(each, SECOND)
    deploy(rejected, BROKEN)
    paused.until_paused()
    ordered.until_paused()
    namespace.until("the window", lambda: namespace.status(window.name).window_started_at)
    namespace.until_condition(rejected.name, "Ready", "ProcessExited")
    deploy(starting, SECOND)
    namespace.until("both pods start", lambda: len(namespace.status(starting.name).in_flight) == 2)

    with TROUBLES[trouble](namespace.cluster, node):
        # A promotion would not end the window of a pod that comes later.
        for each in (before, named, rejected, replace(window, handoff={})):
            deploy(each, SECOND)
        for each in (paused, ordered):
            namespace.request(each.name, "promote")
        # A StatefulSet waits for a lost node, also without hotupgrade.
        for each in (each for each in apps if each is not ordered or trouble != "loss"):
            if each.scope:
                each.until_rolled_out()
                assert set(each.answers(STAYS).values()) == {SECOND}, each.name
            namespace.until_condition(each.name, "Ready", "Upgraded")

    for each in apps:
        each.until_all_run(SECOND)
    replaced = {each.name for each in apps if not staying[each.name] <= set(each.answers())}
    # Only a rolling update takes the pod of a lost node from a Deployment.
    assert replaced == ({before.name, window.name} if trouble == "loss" else set())


def budget(name: str) -> Object:
    spec = {"minAvailable": 1, "selector": {"matchLabels": {"app": name}}}
    kind = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget"}
    return {**kind, "metadata": {"name": name}, "spec": spec}


def test_drain_moves_upgraded_pods_and_the_operator_and_fails_no_request(
    namespace, operator, images, node
):
    """No release is under way. The successors are created while the operator moves, too."""
    copied = App(namespace, pushed(images), name="copied")
    twin = replace(copied, name="twin", scope="Image")
    apps = (copied, twin, replace(twin, name="keeper", kind="StatefulSet"))
    cluster = namespace.cluster

    def release(version):
        for app in apps:
            wanted, workload = app.manifests(version)
            pod = workload["spec"]["template"]["spec"]
            # Also a plain pod must serve on until kube-proxy has dropped it.
            pod["containers"][0]["lifecycle"] = {"preStop": {"sleep": {"seconds": 8}}}
            pod["terminationGracePeriodSeconds"] = 20
            namespace.apply(wanted, workload, manifests.service(app.name), budget(app.name))
        for app in apps:
            app.until_all_run(version)

    def has_agents():
        return all(pod.revision for app in apps for pod in namespace.pods(app.name))

    namespace.apply(pull_secret())
    cluster.kubectl("cordon", STAYS)
    try:
        operator.kubectl("rollout", "restart", DEPLOYMENT)
        await_operator(cluster)
        release(FIRST)
    finally:
        cluster.kubectl("uncordon", STAYS)
    namespace.until("the agents run", has_agents)
    before = [set(app.answers(GOES)) for app in apps]
    release(SECOND)
    assert [set(app.answers()) for app in apps] == before

    loads = [Load(namespace, app.name, rate=5, client=["env"]) for app in apps]
    with drained(cluster, node):
        for app in apps:
            app.until_all_run(SECOND)
            assert not app.answers(GOES)
    reports = [load.stop() for load in loads]
    assert [(each.failed, set(each.versions)) for each in reports] == [(0, {SECOND})] * len(apps)
    namespace.until("the agents run", has_agents)
