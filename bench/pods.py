"""Runs in the tests' cluster: the time until a new pod is ready, and the memory that it needs."""

import os
import re
import statistics
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from bench.followed_image import ways
from bench.processes import proportional, resident
from bench.report import MIB, machine
from hotupgrade_kubectl.lint import enabling
from hotupgrade_operator.kube.limit_range import sum_of_containers
from tests.cluster.layout import DATA_VARIABLE, Layout
from tests.e2e.cluster import WAIT_SECONDS, Cluster
from tests.e2e.namespace import OPERATOR_NAMESPACE, Namespace
from tests.e2e.node import processes_of
from tests.e2e.pod import Pod
from tests.e2e.registry import Registry, pull_secret, registry
from tests.e2e.release import install
from tests.functional.launcher_process import go_build
from tests.reports import write_report

STARTS = 9
UPGRADES = 3
POLL_SECONDS = 0.02
REST_SECONDS = 5.0
# Patterns of the command line. The launcher's memory is that of the app's container.
PARTS = {"agent": r"hotupgrade[-_]agent", "comparison and copy": r"launcher (compare|take) "}


@dataclass(frozen=True)
class Memory:
    """Bytes of some processes. alone: as if no process of another pod shared their files."""

    pss: int
    alone: int


def memory_of(pod_uid: str, pattern: str) -> Memory:
    pss, own, files = 0, 0, defaultdict[Path, int](int)
    every = processes_of(pod_uid, "")  # each command line ends with an empty word
    for pid in (each.pid for each in every if re.search(pattern, " ".join(each.command))):
        with suppress(OSError, KeyError):  # it has ended
            found, program = resident(pid), Path(f"/proc/{pid}/exe").readlink()
            whole, without_files = proportional(pid)
            pss, own = pss + whole, own + without_files
            files[program] = max(files[program], found.all - found.own)
    return Memory(pss, own + sum(files.values()))


def peaks(namespace: Namespace, action: Callable[[], object]) -> dict[str, int]:
    """Of Memory.alone in any pod, sampled while the action runs."""
    found = dict.fromkeys([*PARTS, "together"], 0)
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(action)
        while not running.done():
            for pod in namespace.pods("web"):
                now = {part: memory_of(pod.uid, pattern).alone for part, pattern in PARTS.items()}
                now["together"] = sum(now.values())
                found = {part: max(found[part], now[part]) for part in found}
            time.sleep(POLL_SECONDS)
        running.result()
    return found


def push(images: Registry, version: str) -> str:
    return images.push_server(version, go_build("bench/server", "bench-server", version=version))


def prepare(namespace: Namespace, image: str, enabled: bool) -> None:
    """A Deployment without pods, with the HotUpgrade that `enable` writes."""
    namespace.cluster.create_namespace(namespace.name, {})
    workload = ways.deployment(image)
    workload["spec"]["replicas"] = 0
    if enabled:
        spec = enabling.new_spec("Deployment", "web")
        namespace.apply(enabling.new_hot_upgrade("web", namespace.name, spec, {}))
        namespace.until("the operator has seen it", lambda: namespace.condition("web", "Ready"))
        workload = enabling.labelled(workload, "web")
    namespace.apply(pull_secret(), workload)


def scale(namespace: Namespace, replicas: int) -> float:
    """Returns the seconds until there are only so many pods, and they are ready."""
    began = time.monotonic()
    namespace.cluster.patch("deployment", namespace.name, "web", {"spec": {"replicas": replicas}})
    while time.monotonic() - began < WAIT_SECONDS:
        pods = map(Pod.of, namespace.cluster.list("pod", namespace.name))
        if [pod.ready for pod in pods] == [True] * replicas:
            return time.monotonic() - began
        time.sleep(POLL_SECONDS)
    raise SystemExit(f"{namespace.name} does not have {replicas} ready pods")


def start_rows(plain: Namespace, enabled: Namespace) -> Iterator[tuple[str, str]]:
    seconds: dict[str, list[float]] = {plain.name: [], enabled.name: []}
    for number in range(STARTS + 1):
        for namespace in (plain, enabled):
            # A kubelet looks at its containers once a second. The starts are spread over that.
            time.sleep((number / STARTS - time.monotonic()) % 1)
            seconds[namespace.name].append(scale(namespace, 1))
            scale(namespace, 0)
    for name, (_, *each) in seconds.items():  # the first one pulls the image
        spread = f"{min(each):.2f} to {max(each):.2f}"
        yield (
            f"a new pod until ready, {name} hotupgrade",
            f"{statistics.median(each):.2f} s ({spread})",
        )


def rest_rows(namespace: Namespace, when: str) -> Iterator[tuple[str, str]]:
    time.sleep(REST_SECONDS)
    found = [memory_of(pod.uid, PARTS["agent"]) for pod in namespace.pods("web")]
    pss, alone = max(each.pss for each in found), max(each.alone for each in found)
    yield f"the agent at rest, {when}: PSS; alone", f"{pss / MIB:.1f} MiB; {alone / MIB:.1f} MiB"


def memory_rows(
    plain: Namespace, enabled: Namespace, images: Registry
) -> Iterator[tuple[str, str]]:
    scale(plain, 1)
    at_start = peaks(enabled, lambda: (scale(enabled, 1), time.sleep(2)))
    without, ours = (
        sum_of_containers(each.cluster.list("pod", each.name)[0]["spec"], "requests", "memory")
        for each in (plain, enabled)
    )
    yield "memory that a pod requests beyond its own", f"{(ours - without) / MIB:.0f} MiB"
    yield "peak at the start: agent", f"{at_start['agent'] / MIB:.1f} MiB"
    yield from rest_rows(enabled, "one pod")
    later = [push(images, f"v{number + 2}") for number in range(UPGRADES)]
    during = peaks(enabled, lambda: [ways.WAYS["path"].change(enabled, image) for image in later])
    for part, size in during.items():
        yield f"peak in {UPGRADES} upgrades: {part}", f"{size / MIB:.1f} MiB"
    yield from rest_rows(enabled, "after them")
    scale(enabled, ways.PODS)
    yield from rest_rows(enabled, f"the largest of {ways.PODS} pods")


def main() -> None:
    cluster = Cluster(Layout(Path(os.environ[DATA_VARIABLE])))
    cluster.create_namespace(OPERATOR_NAMESPACE, {})
    install(cluster)
    plain, enabled = Namespace(cluster, "without"), Namespace(cluster, "with")
    log = cluster.layout.logs / "registry.log"
    with tempfile.TemporaryDirectory() as folder, registry(Path(folder), log) as images:
        first = push(images, "v1")
        for namespace in (plain, enabled):
            prepare(namespace, first, namespace is enabled)
        rows = [*start_rows(plain, enabled), *memory_rows(plain, enabled, images)]
    text = (
        f"# What a pod pays\n\n{datetime.now(UTC):%Y-%m-%d}, {machine()}, load average "
        f"{os.getloadavg()[0]:.1f}.\n\nThe times are medians of {STARTS} alternating starts, from "
        "the scaling of a Deployment. The agent's figures include its supervisor and its children. "
        "*Alone* counts the pages of files in full, as do the peaks, which are sampled.\n\n"
        "| what | figure |\n|---|---|\n"
        + "".join(f"| {what} | {figure} |\n" for what, figure in rows)
    )
    print(f"{text}\nwritten to {write_report('pods', text)}")


if __name__ == "__main__":
    main()
