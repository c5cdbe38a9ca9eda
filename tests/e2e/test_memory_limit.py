"""Two processes share a memory limit: before the kernel kills both, the launcher kills one."""

import pytest

from hotupgrade_api.launcher_status import ProcessState
from tests.cluster.node import RUNC
from tests.e2e.agent import generations
from tests.e2e.artifacts import Artifacts
from tests.e2e.cluster import Cluster
from tests.e2e.load import Load
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import Namespace
from tests.e2e.workload import Workload, response

pytestmark = pytest.mark.long

LIMIT = {"limits": {"memory": "96Mi"}, "requests": {"memory": "96Mi"}}


@pytest.mark.parametrize(
    ("probes", "serves"), [(20, False), (1, True)], ids=["while it is probed", "after the flip"]
)
def test_new_process_that_uses_too_much_memory_is_killed_and_the_old_one_serves(
    probes: int, serves: bool, namespace: Namespace, artifacts: Artifacts, cluster: Cluster
) -> None:
    health = {"successThreshold": probes}
    options = Options(replicas=1, resources=LIMIT, health=health, runtime_class=RUNC)
    workload = Workload(namespace, "web", GO, options)
    (pod,) = workload.pods()
    (old,) = generations(pod, cluster)
    load = Load(namespace, "web")
    namespace.apply(workload.hot_upgrade(artifacts.spec("hog", "v3")))
    ready = workload.until_ready("OutOfMemory")
    report = load.stop()
    new = max(generations(pod, cluster), key=lambda g: g.number)
    serving = next(g for g in generations(pod, cluster) if g.state is ProcessState.SERVING)
    assert "96 MiB" in ready.message
    killed = (2, ProcessState.EXITED, "signal SIGKILL")
    assert (new.number, new.state, new.exit) == killed, namespace.diagnostics()
    assert (serving.number, serving.pid) == (old.number, old.pid)
    assert response(pod) == "v1"
    assert namespace.pod(pod.name).identity == pod.identity  # including its restart count
    assert ("v3" in report.versions) == serves
    # After the flip, the killed process can fail requests that it was serving.
    assert serves or report.failed == 0, report
