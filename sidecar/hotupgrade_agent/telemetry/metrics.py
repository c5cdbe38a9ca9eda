"""The agent's Prometheus metrics. Their labels have a limited number of values."""

from functools import partial

import prometheus_client

from hotupgrade_agent.telemetry import process_metrics
from hotupgrade_api.agent_messages import FailureReason, Progress
from hotupgrade_api.launcher_status import LauncherStatus, ProcessGeneration, ProcessState
from hotupgrade_api.pod_state import FINAL, PodState

STEERING_BUCKETS = (0.0001, 0.0005, 0.001, 0.005, 0.01, 0.05, 0.1, 1)
# Removes the _created series, which nobody uses. The library has no type for this function.
prometheus_client.disable_created_metrics()  # type: ignore[no-untyped-call]  # it has no types
# auto_describe: the reference also lists the metrics of ProcessCollector.
REGISTRY = prometheus_client.CollectorRegistry(auto_describe=True)
prometheus_client.ProcessCollector(registry=REGISTRY)
_counter = partial(prometheus_client.Counter, registry=REGISTRY)
_gauge = partial(prometheus_client.Gauge, registry=REGISTRY)
_histogram = partial(prometheus_client.Histogram, registry=REGISTRY)

UPGRADES = _counter(
    "hotupgrade_agent_upgrades_total",
    "Upgrades of this pod that ended, by result (committed, failed) and reason.",
    ["result", "reason"],
)
FETCH_SECONDS = _histogram(
    "hotupgrade_agent_fetch_seconds",
    "Fetching, verifying and staging an artifact.",
    buckets=(0.01, 0.1, 0.5, 1, 5, 15, 60, 300),
)
LISTEN_SECONDS = _histogram(
    "hotupgrade_agent_listen_seconds",
    "From the start command until the new process listened on every address: the app's own start.",
    buckets=(0.01, 0.05, 0.1, 0.5, 1, 5, 15, 60),
)
FLIP_SECONDS = _histogram(
    "hotupgrade_agent_flip_seconds",
    "From the command to switch until the new BPF program is in place.",
    buckets=STEERING_BUCKETS,
)
ROLLBACK_SECONDS = _histogram(
    "hotupgrade_agent_rollback_seconds",
    "From what triggered a rollback until the new BPF program is in place.",
    buckets=STEERING_BUCKETS,
)
DRAIN_SECONDS = _histogram(
    "hotupgrade_agent_drain_seconds",
    "From an old process' last new connection to its end.",
    buckets=(0.1, 0.5, 1, 5, 15, 30, 60, 300, 1800),
)
GAP_SECONDS = _histogram(
    "hotupgrade_agent_gap_seconds",
    "From the stop of the old process until the next one got the waiting clients.",
    buckets=(0.1, 0.25, 0.5, 1, 2.5, 5, 15, 30, 60, 300),
)
WAITED = _counter(
    "hotupgrade_agent_waited_clients_total",
    "Connections that waited for the end of such a gap.",
)
LAUNCHER_UP = _gauge("hotupgrade_agent_launcher_up", "1 where the launcher answers.")
HOT_CAPABLE = _gauge(
    "hotupgrade_agent_hot_capable",
    "1 where the launcher can hand over in this pod.",
)
PROCESS_GENERATIONS = _gauge(
    "hotupgrade_agent_process_generations",
    "Process generations that run now: 1 normally, 2 during an upgrade.",
)
APP_RESTARTS = _gauge(
    "hotupgrade_agent_app_restarts",
    "How often the launcher restarted a crashed app since the container started.",
)
MEMORY = _gauge(
    "hotupgrade_agent_container_memory_bytes",
    "Memory that the app's container uses, page cache left out; both process generations count.",
)
MEMORY_LIMIT = _gauge(
    "hotupgrade_agent_container_memory_limit_bytes",
    "The container's memory limit; 0 where there is none.",
)
FLIPPED = _gauge(
    "hotupgrade_agent_flipped_timestamp_seconds",
    "When new connections went to the revision that serves, in Unix seconds; 0 if there was no "
    "switch to it.",
)

PROCESSES = process_metrics.ProcessGenerations()
REGISTRY.register(PROCESSES)
LAUNCHER = process_metrics.LauncherInfo()
REGISTRY.register(LAUNCHER)
REGISTRY.register(process_metrics.PodConnections())

# Each series starts at 0: rate() and increase() ignore the first value of a series.
UPGRADES.labels(PodState.COMMITTED.value, "")
for _reason in FailureReason:
    UPGRADES.labels(PodState.FAILED.value, _reason.value)


def upgrade_changed(before: Progress | None, now: Progress) -> None:
    had_ended = before is not None and before.id == now.id and before.state in FINAL
    if now.state in FINAL and not had_ended:
        upgrade_ended(now)
    was_in_gap = before is not None and before.stop_first and before.stop_first.gap_since
    if was_in_gap and (stop := now.stop_first) and stop.gap_ms and not stop.gap_since:
        GAP_SECONDS.observe(stop.gap_ms / 1000)
        WAITED.inc(stop.waited)


def upgrade_ended(progress: Progress) -> None:
    """Counts a finished upgrade. A phase that it did not reach took 0 ms, and is not observed."""
    UPGRADES.labels(progress.state.value, progress.reason.value if progress.reason else "").inc()
    for histogram, milliseconds in (
        (FETCH_SECONDS, progress.fetch_ms),
        (LISTEN_SECONDS, progress.listen_ms),
        (FLIP_SECONDS, progress.flip_ms),
        (ROLLBACK_SECONDS, progress.rollback_ms),
    ):
        if milliseconds:
            histogram.observe(milliseconds / 1000)


def _runs(found: ProcessGeneration) -> bool:
    return bool(found.pid) or (found.remote and found.state is not ProcessState.EXITED)


class Drains:
    """Observes each drain once, from the launcher's list of processes that ended recently."""

    def __init__(self) -> None:
        self._last = (0.0, 0)  # start time and number of the last process that was counted

    def update(self, launcher: LauncherStatus) -> None:
        ended = [g for g in launcher.generations if g.drain_ms and not _runs(g)]
        for found in sorted(ended, key=lambda g: g.number):
            if (found.started_at, found.number) > self._last:
                self._last = (found.started_at, found.number)
                DRAIN_SECONDS.observe(found.drain_ms / 1000)


DRAINS = Drains()


def update(launcher: LauncherStatus | None, flipped_at: float) -> None:
    """Called for each scrape. launcher: None if it does not respond."""
    LAUNCHER_UP.set(launcher is not None)
    FLIPPED.set(flipped_at)
    LAUNCHER.update(launcher)
    if launcher is None:
        PROCESSES.update([])
        return
    PROCESSES.update(launcher.generations)
    DRAINS.update(launcher)
    HOT_CAPABLE.set(launcher.hot_capable)
    PROCESS_GENERATIONS.set(sum(1 for found in launcher.generations if _runs(found)))
    APP_RESTARTS.set(launcher.restarts)
    MEMORY.set(launcher.memory_bytes)
    MEMORY_LIMIT.set(launcher.memory_limit_bytes)
