"""A real Jaeger gets one trace of an upgrade, though the operator is killed in the middle. The logs
are JSON and name that trace. `make test-jaeger` runs it: building Jaeger takes too long for CI."""

import json
import urllib.error
import urllib.request
from collections import Counter
from collections.abc import Iterator

import pytest

from hotupgrade_api.pod_layout import AGENT_CONTAINER
from tests.cluster.layout import NODE_ADDRESS
from tests.e2e import release
from tests.e2e.artifacts import Artifacts
from tests.e2e.cluster import Cluster, Object
from tests.e2e.daemon import running
from tests.e2e.leader import kill_leader
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import OPERATOR_SELECTOR, Namespace
from tests.e2e.workload import Workload
from tools import go_tools

COLLECTOR, QUERY = f"{NODE_ADDRESS}:4318", "http://127.0.0.1:16686"


@pytest.fixture
def jaeger(cluster: Cluster, operator: Namespace) -> Iterator[None]:
    options = ["--collector.otlp.enabled", f"--collector.otlp.http.host-port={COLLECTOR}"]
    command = [str(go_tools.binary("all-in-one")), *options]
    with running(command, cluster.layout.logs / "jaeger.log", f"{QUERY}/api/services"):
        release.upgrade(f"tracing.endpoint=http://{COLLECTOR}", "logFormat=json")
        operator.until("only new operators", lambda: len(cluster.list("pod", operator.name)) == 2)
        yield


def spans_of(trace_id: str) -> list[Object]:
    try:
        with urllib.request.urlopen(f"{QUERY}/api/traces/{trace_id}", timeout=10) as answer:
            return json.load(answer)["data"][0]["spans"]
    except urllib.error.HTTPError:
        return []


def records(namespace: Namespace, *which: str) -> list[Object]:
    lines = namespace.kubectl("logs", "--tail=-1", *which).splitlines()
    return [json.loads(line) for line in lines]


def test_one_trace_from_the_edit_to_each_flip(
    jaeger: None, namespace: Namespace, artifacts: Artifacts, operator: Namespace
) -> None:
    options = Options(replicas=2, handoff={"rollbackWindowSeconds": 1})
    workload = Workload(namespace, "web", GO, options)
    steps = [{"setPods": 1}, {"pause": {}}]
    namespace.apply(workload.hot_upgrade(artifacts.spec("v2", "2.0"), steps=steps))
    namespace.until_condition("web", "Paused", "PauseStep")
    namespace.until("a leader to kill", lambda: kill_leader(namespace.cluster))
    namespace.request("web", "promote")
    workload.until_ready("Upgraded")
    upgrade = namespace.status("web").upgrades[-1]
    spans = namespace.until("the trace", lambda: len(x := spans_of(upgrade.trace_id)) >= 12 and x)
    for span in sorted(spans, key=lambda each: each["startTime"]):
        print(span["startTime"], span["duration"], span["operationName"], span["warnings"])
    of_pod = dict.fromkeys(("pod", "fetch", "start and verify", "flip"), 2)
    once = dict.fromkeys(("upgrade", "edit", "step 1", "step 2"), 1)
    assert Counter(span["operationName"] for span in spans) == once | of_pod
    parents = {parent["spanID"] for span in spans for parent in span["references"]}
    assert parents <= {span["spanID"] for span in spans}
    flips = [tag for span in spans if span["operationName"] == "flip" for tag in span["tags"]]
    pods = {tag["value"] for tag in flips if tag["key"] == "k8s.pod.name"}
    assert pods == {pod.name for pod in workload.pods()}

    logged = records(operator, "--selector", OPERATOR_SELECTOR)
    (ended,) = (each for each in logged if each.get("event") == "upgrade.succeeded")
    print(ended)
    assert (ended["traceId"], ended["hotUpgrade"]) == (upgrade.trace_id, "web")
    assert ended["fieldManager"].startswith("kubectl")
    pod = workload.pods()[0].name
    of_agent = records(namespace, pod, "--container", AGENT_CONTAINER)
    assert {each["pod"] for each in of_agent if each["component"] == "agent"} == {pod}
