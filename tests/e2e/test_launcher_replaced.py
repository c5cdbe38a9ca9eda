"""An agent with a newer image replaces the launcher in a running pod, without affecting the app."""

import http.client
import urllib.request
from contextlib import suppress
from dataclasses import dataclass

import pytest

from hotupgrade_api.agent_messages import AgentStatus
from hotupgrade_api.pod_layout import AGENT_CONTAINER, METRICS_PORT, PROGRAM_CONTAINER
from tests.cluster import versions
from tests.cluster.images import names
from tests.cluster.images.artifacts import other_version
from tests.cluster.images.catalogue import NEWER
from tests.e2e.agent import agent_status, operator_certificate
from tests.e2e.artifacts import Artifacts
from tests.e2e.cluster import Cluster, Object
from tests.e2e.followed_image import followed, set_image
from tests.e2e.load import HAND_OVER_RATE, Load
from tests.e2e.manifests import GO, MODE_SIGNAL, NGINX_DAEMON, PORT, Options, Server
from tests.e2e.namespace import Namespace
from tests.e2e.node import processes_of
from tests.e2e.pod import Pod
from tests.e2e.registry import Registry
from tests.e2e.workload import Workload, response

REQUESTS = 5_000
OLD_NGINX, NEW_NGINX = versions.NGINX, other_version(versions.NGINX)


class Connection:
    """A persistent connection that is never reopened."""

    def __init__(self, pod: Pod) -> None:
        self._client = http.client.HTTPConnection(pod.address, PORT, timeout=10)
        self._client.auto_open = 0
        self._client.connect()

    def response(self) -> str:
        self._client.request("GET", "/")
        return self._client.getresponse().read().decode().strip()


@dataclass(frozen=True)
class Case:
    mode: str
    server: Server
    handoff: Object
    artifact: str
    old: str  # the version of the image's program
    new: str


TRANSPARENT = Case("transparent", GO, {}, "v2", "v1", "v2")
SIGNAL = Case("signal", NGINX_DAEMON, MODE_SIGNAL, "nginx", OLD_NGINX, NEW_NGINX)


@pytest.mark.parametrize(
    "case", [TRANSPARENT, pytest.param(SIGNAL, marks=pytest.mark.long)], ids=lambda case: case.mode
)
def test_app_keeps_its_process_and_its_connections_while_its_launcher_is_replaced(
    case: Case, namespace: Namespace, artifacts: Artifacts, cluster: Cluster
) -> None:
    workload = Workload(namespace, "web", case.server, Options(replicas=1, handoff=case.handoff))
    workload.upgrade(artifacts.spec(case.artifact, case.new))
    (pod,) = workload.pods()
    before, container = status_of(pod, cluster), app_container(pod, namespace)
    kept = Connection(pod)
    assert kept.response() == case.new
    load = Load(namespace, "web", HAND_OVER_RATE, REQUESTS, url=f"http://{pod.address}:{PORT}/")
    image = f"{AGENT_CONTAINER}={names.AGENT_NEWER}"
    namespace.kubectl("set", "image", f"pod/{pod.name}", image)

    def replaced() -> AgentStatus | None:
        try:
            found = status_of(pod, cluster)
        except OSError:  # the agent's container restarts
            return None
        return found if found.launcher and found.launcher.launcher_version == NEWER else None

    after = namespace.until("the newer launcher", replaced)
    assert kept.response() == case.new
    assert running_generations(after) == running_generations(before)
    assert f'launcher_info{{mode="{case.mode}",version="{NEWER}"}} 1' in metrics(pod)
    workload.upgrade(None)
    report = load.stop()
    assert report.failed == 0, report
    assert response(pod) == case.old
    assert app_container(pod, namespace) == container
    (now,) = workload.pods()
    assert (now.uid, now.address, now.ready_since) == (pod.uid, pod.address, pod.ready_since)
    assert now.restarts == pod.restarts + 1, "only the agent's container may restart"


def status_of(pod: Pod, cluster: Cluster) -> AgentStatus:
    return agent_status(pod, operator_certificate(cluster))


def running_generations(status: AgentStatus) -> list[tuple[int, int, float, str]]:
    """Each process generation: number, PID, start and revision."""
    assert status.launcher is not None
    found = status.launcher.generations
    return [(g.number, g.pid, g.started_at, g.revision) for g in found if g.pid]


def app_container(pod: Pod, namespace: Namespace) -> tuple[str, int]:
    """The ID and restart count of the app's container."""
    raw = namespace.get("pod", pod.name)
    (status,) = raw["status"]["containerStatuses"]
    return status["containerID"], status["restartCount"]


def metrics(pod: Pod) -> str:
    url = f"http://{pod.address}:{METRICS_PORT}/metrics"
    with urllib.request.urlopen(url, timeout=10) as answer:
        return str(answer.read().decode())


@pytest.mark.long
def test_pod_with_boot_as_a_hook_gets_a_newer_agent_and_outlasts_its_sandbox(
    namespace: Namespace, images: Registry
) -> None:
    workload = followed(namespace, images.push("hook-1", "v2"))
    namespace.kubectl("delete", "pods", "--all")  # they are older than the artifact
    workload.until_pods_are_ready(2)
    set_image(namespace, images.push("hook-2", "v4"))
    pod, other = workload.pods()
    assert pod.containers == (AGENT_CONTAINER, PROGRAM_CONTAINER, "web")
    namespace.kubectl("set", "image", f"pod/{pod.name}", f"{AGENT_CONTAINER}={names.AGENT_NEWER}")
    for pause in processes_of(other.uid, "sleep"):
        pause.kill()

    def is_replaced() -> bool:
        with suppress(OSError):  # the agent's container restarts
            return f'version="{NEWER}"' in metrics(pod)
        return False

    def is_back() -> bool:
        now = namespace.pod(other.name)
        return now.ready and now.restarts == other.restarts + len(other.containers)

    namespace.until("the newer launcher", is_replaced)
    namespace.until("each container has started in a new sandbox", is_back)
    assert namespace.pod(pod.name).restarts == pod.restarts + 1
    assert [response(each) for each in workload.pods()] == ["v4", "v4"]
