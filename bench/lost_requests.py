"""Runs in the tests' cluster. Counts the requests that users lose to one bad version.

The version passes its probes, and fails every fifth request. Prometheus scrapes once a second.
"""

import argparse
import os
import re
import socket
import statistics
import tempfile
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

import yaml

from bench.releases import clients, ways
from bench.releases.clients import Answers
from bench.report import machine
from hotupgrade_kubectl.enable import enabling
from tests.cluster.layout import NODE_ADDRESS
from tests.e2e import manifests, release
from tests.e2e.alertmanager import alertmanager
from tests.e2e.artifacts import NAMESPACE, Artifacts
from tests.e2e.cluster import Object
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import Namespace
from tests.e2e.prometheus import ADDRESS, SCRAPED, prometheus
from tests.e2e.registry import PULL_SECRET, pull_secret
from tests.reports import ROOT, write_report

PODS, FAIL_EVERY, METRICS_PORT = 3, 5, 9090
BASELINE_SECONDS, ROLLING_SECONDS, MOST_SECONDS, QUIET_SECONDS = 10, 60, 240, 3
GOOD, BAD = "v1", "v3"


@dataclass(frozen=True)
class Way:
    title: str
    is_hot: bool = True
    has_query: bool = False
    has_pool: bool = False  # so maxSurge lets only the last pod keep its old process
    releases: int = 1  # the row has their median. Short ways differ by chance, so they have several


WAYS = {
    "warm": Way("The default, with a warm rollback", releases=3),
    "cold": Way(
        "The default, with a cold rollback in two of three pods", has_pool=True, releases=3
    ),
    "query": Way("Prometheus and the manual's query", has_query=True),
    "rolling": Way(f"A rolling update, in its first {ROLLING_SECONDS} s", is_hot=False),
}


def manuals_analysis() -> Object:
    """The first metric of the manual's example, without the default beside it."""
    found = re.search(r"```yaml\n(spec:.*?)```", (ROOT / "docs/analysis.md").read_text(), re.DOTALL)
    assert found
    return {
        "provider": {"prometheus": {"address": f"http://{ADDRESS}"}},
        "metrics": yaml.safe_load(found[1])["spec"]["analysis"]["metrics"][:1],
        "errors": {"enabled": False},
    }


def deploy(namespace: Namespace, way: Way) -> None:
    options = Options(replicas=PODS, pull_secrets=(PULL_SECRET,))
    workload, env = manifests.deployment(SCRAPED, GO, options), {"FAIL_EVERY": str(FAIL_EVERY)}
    if way.has_pool:
        database = namespace.at_end.enter_context(socket.create_server((NODE_ADDRESS, 0)))
        env |= {"PEER": f"{NODE_ADDRESS}:{database.getsockname()[1]}", "PEER_USE": "pool"}
    if not way.has_query:  # with metrics on the users' port, a rollback starts a fresh process
        ways.app(workload)["args"].append(f":{METRICS_PORT}")
        ways.app(workload)["ports"].append({"name": "metrics", "containerPort": METRICS_PORT})
    ways.app(workload)["env"] = [{"name": name, "value": to} for name, to in env.items()]
    if way.is_hot:
        spec = ways.MINIMAL | {"workloadRef": ways.MINIMAL["workloadRef"] | {"name": SCRAPED}}
        spec |= {"analysis": manuals_analysis()} if way.has_query else {}
        namespace.apply(enabling.new_hot_upgrade(SCRAPED, namespace.name, spec, {}))
    else:
        workload["spec"]["template"]["metadata"]["labels"] = {"app": SCRAPED}
    namespace.apply(pull_secret(), manifests.service(SCRAPED), workload)
    namespace.kubectl("rollout", "status", f"deployment/{SCRAPED}", f"--timeout={MOST_SECONDS}s")
    if way.is_hot:
        namespace.until_condition(SCRAPED, "Ready", "Upgraded")


@dataclass(frozen=True)
class Loss:
    requests: int
    seconds: float  # from the first answer of the bad version to its last


def measure(namespace: Namespace, way: Way, artifact: Object, image: str) -> Loss:
    deploy(namespace, way)
    with clients.requests(namespace.service_address(SCRAPED)) as answers:
        namespace.until("a baseline", _only_good(answers, BASELINE_SECONDS), MOST_SECONDS)
        first = len(answers)
        if way.is_hot:
            change = {"spec": {"artifact": artifact}}
            namespace.cluster.patch("hotupgrade", namespace.name, SCRAPED, change)
        else:
            namespace.kubectl("set", "image", f"deployment/{SCRAPED}", f"{SCRAPED}={image}")
        began = namespace.until(
            "its first answer", lambda: next((at for at, by in answers[first:] if by == BAD), None)
        )
        if way.is_hot:
            namespace.until("the rollback", _only_good(answers, QUIET_SECONDS, began), MOST_SECONDS)
            print(namespace.until_condition(SCRAPED, "Ready", "AnalysisFailed").message)
        else:
            time.sleep(max(0, began + ROLLING_SECONDS - time.time()))
        after = answers[first:]
    namespace.cluster.delete("deployment", namespace.name, SCRAPED)
    last = max(at for at, by in after if by != GOOD)
    return Loss(sum(not by for _, by in after), last - began)


def _row(way: Way, losses: Sequence[Loss]) -> str:
    lost = statistics.median(each.requests for each in losses)
    gone = f"{statistics.median(each.seconds for each in losses):.1f} s" if way.is_hot else "never"
    return f"| {way.title} | {lost} | {gone} | {os.getloadavg()[0]:.1f} |"


def _only_good(answers: Answers, seconds: int, since: float = 0) -> Callable[[], bool]:
    count = seconds * clients.RATE
    return lambda: sum(by == GOOD and at > since for at, by in answers[-count:]) == count


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ways", nargs="+", choices=WAYS, default=list(WAYS))
    chosen = parser.parse_args().ways
    rows = ["| Way | Lost requests | Gone after its first answer | Load |", "|---|---|---|---|"]
    with (
        release.operator_and_registry() as (cluster, images),
        tempfile.TemporaryDirectory() as folder,
        alertmanager(cluster, Path(folder)) as alerts,
    ):
        cluster.create_namespace(NAMESPACE, {})
        artifact = Artifacts(Namespace(cluster, NAMESPACE)).spec("failing", BAD)
        image = images.push("lost-requests", "failing")
        for name in chosen:
            way, losses = WAYS[name], []
            for number in range(way.releases):
                namespace = Namespace(cluster, f"lost-{name}-{number}")
                cluster.create_namespace(namespace.name, {})
                with namespace.at_end:
                    if way.has_query:
                        namespace.at_end.enter_context(
                            prometheus(cluster, Path(folder), alerts.address)
                        )
                    losses.append(measure(namespace, way, artifact, image))
                print(losses[-1], flush=True)
                cluster.delete_namespace(namespace.name)
            rows.append(_row(way, losses))
    head = f"{PODS} pods, {clients.RATE} requests a second. {datetime.now(UTC):%Y-%m-%d}, "
    text = "\n".join(("# Lost requests", "", head + machine(), "", *rows, ""))
    print(f"{text}\nwritten to {write_report('lost-requests', text)}")


if __name__ == "__main__":
    main()
