"""Pods that cannot run two processes stop first, or get one rolling update."""

from functools import partial

import pytest

from hotupgrade_api.pod_layout import AGENT_CONTAINER
from tests.e2e import manifests
from tests.e2e.artifacts import Artifacts
from tests.e2e.cluster import TIMEOUT, Object
from tests.e2e.load import Load
from tests.e2e.manifests import GO, WORKER, Options
from tests.e2e.namespace import Namespace
from tests.e2e.pod import Pod
from tests.e2e.release import stopped_operator
from tests.e2e.workload import Workload, response

pytestmark = pytest.mark.long

FALLS_BACK: Object = {"requires": "Restart"}


@pytest.mark.portable
def test_artifact_that_requires_a_restart_gets_a_rolling_update_and_the_next_one_a_hot_upgrade(
    namespace: Namespace, artifacts: Artifacts
) -> None:
    workload = Workload(namespace, "web", GO, Options(replicas=2))
    before = workload.pods()
    workload.upgrade({**artifacts.spec("v2", "v2"), **FALLS_BACK})
    after = workload.until_pods_are_ready(2)
    assert not {pod.uid for pod in before} & {pod.uid for pod in after}
    assert [response(pod) for pod in after] == ["v2"] * 2
    namespace.until_event("web", "RequiresRestart")
    status = namespace.status("web")
    assert (status.stable_version, status.fallback_revision) == ("v2", "")
    namespace.apply(workload.hot_upgrade(artifacts.spec("v4", "v4")))
    workload.until_ready("Upgraded")
    assert [pod.uid for pod in workload.pods()] == [pod.uid for pod in after], (
        "must be a hot upgrade"
    )


def test_app_with_a_port_for_tls_and_a_pre_stop_sleep_rolls(namespace, artifacts):
    deployment = manifests.deployment("web", GO, Options())
    (app,) = deployment["spec"]["template"]["spec"]["containers"]
    app["ports"].append({"name": "https", "containerPort": 8443})
    app["lifecycle"] = {"preStop": {"sleep": {"seconds": 3}}}
    namespace.apply(manifests.hot_upgrade("web", GO, Options(), None), manifests.service("web"))
    namespace.apply(deployment)
    namespace.kubectl("rollout", "status", "deployment/web", TIMEOUT)
    namespace.until_condition("web", "Ready", "Upgraded")
    before, load = namespace.pods("web"), Load(namespace, "web")
    namespace.apply(manifests.hot_upgrade("web", GO, Options(), artifacts.spec("v2", "v2")))
    namespace.until("v2 is stable", lambda: namespace.status("web").stable_version == "v2", 180)
    report = load.stop()
    assert (report.failed, set(report.versions)) == (0, {"v1", "v2"}), report
    assert not {pod.uid for pod in before} & {pod.uid for pod in namespace.pods("web") if pod.ready}
    assert "terminates TLS itself" in namespace.status("web").upgrades[-1].message


@pytest.mark.portable
def test_queue_worker_without_a_listener_is_stopped_first_in_its_pod(
    namespace: Namespace, artifacts: Artifacts
) -> None:
    workload = Workload(namespace, "web", WORKER, Options(1, handoff={"overlap": "Never"}))
    (old,) = workload.pods()
    workload.upgrade(artifacts.spec("v2", "v2"))
    (new,) = workload.until_pods_are_ready(1)
    assert new.identity == old.identity
    logs = partial(namespace.kubectl, "logs", new.name, "--container=web")
    namespace.until("the worker runs v2", lambda: "worker v2" in logs())
    assert "worker v1" not in logs().partition("worker v2")[2]
    assert namespace.status("web").gap.pod == old.name


def test_rolled_version_that_no_pod_can_fetch_is_taken_back(
    namespace: Namespace, artifacts: Artifacts
) -> None:
    workload = Workload(namespace, "web", GO, Options(replicas=3))
    missing = artifacts.with_digest("missing", "v3", "0" * 64)
    wanted = workload.hot_upgrade({**missing, **FALLS_BACK})
    wanted["spec"]["progressDeadlineSeconds"] = 30
    namespace.apply(wanted)
    namespace.until("v3 is rejected", lambda: namespace.status("web").rejected_revision)
    after = namespace.until("ready pods", partial(ready, namespace, 3), 300)
    assert [response(pod) for pod in after] == ["v1"] * 3
    assert workload.until_ready("ProgressDeadlineExceeded").status == "False"


KINDS = ("Deployment", "StatefulSet", "DaemonSet")


def test_pods_created_without_a_running_operator_get_a_rolling_update(
    namespace: Namespace, operator: Namespace, artifacts: Artifacts
) -> None:
    options = Options(replicas=1)
    with stopped_operator(operator, namespace):
        for kind in KINDS:
            namespace.apply(manifests.deployment(kind.lower(), GO, options, kind))
        old = {kind: one_ready(namespace, kind) for kind in KINDS}
    spec = artifacts.spec("v2", "v2")
    for kind in KINDS:
        namespace.apply(manifests.hot_upgrade(kind.lower(), GO, options, spec, kind))
    for kind in KINDS:
        name = kind.lower()
        namespace.until(f"{kind} runs v2", partial(stable, namespace, name))
        new = one_ready(namespace, kind)
        assert (response(new), new.uid != old[kind].uid) == ("v2", True)
        namespace.until_event(name, "NotInjected")


def test_pods_older_than_their_hotupgrade_are_replaced_with_the_first_version(
    namespace: Namespace, artifacts: Artifacts
) -> None:
    """As with Helm, which creates both at once. The program is only in spec.command."""
    options = Options(replicas=2)
    deployment = manifests.deployment("web", GO, options)
    del deployment["spec"]["template"]["spec"]["containers"][0]["command"]
    namespace.apply(deployment)
    old = namespace.until("ready pods", partial(ready, namespace, 2))
    wanted = manifests.hot_upgrade("web", GO, options, artifacts.spec("v2", "v2"))
    wanted["spec"]["command"] = [GO.program]
    namespace.apply(wanted)
    namespace.until("every pod runs v2", partial(stable, namespace, "web"))
    new = namespace.until("ready pods", partial(ready, namespace, 2))
    assert not {pod.uid for pod in old} & {pod.uid for pod in new}
    assert [response(pod) for pod in new] == ["v2", "v2"]
    assert all(AGENT_CONTAINER in pod.containers for pod in new)
    namespace.until_event("web", "NotInjected")


def ready(namespace: Namespace, count: int) -> list[Pod]:
    """The pods, or empty until so many are ready."""
    pods = namespace.pods("web")
    return pods if len(pods) == count and all(pod.ready for pod in pods) else []


def stable(namespace: Namespace, name: str) -> bool:
    return namespace.status(name).stable_version == "v2"


def one_ready(namespace: Namespace, kind: str) -> Pod:
    def found() -> Pod | None:
        pods = namespace.pods(kind.lower())
        return pods[0] if len(pods) == 1 and pods[0].ready else None

    return namespace.until(f"a ready pod of {kind}", found)
