"""What the agent counts of an upgrade that ended, and what it tells when it is scraped."""

from pathlib import Path

import pytest

from hotupgrade_agent.telemetry import metrics
from hotupgrade_agent.telemetry.process_metrics import passive_opens
from hotupgrade_agent.upgrade.journal import Journal, serving_since
from hotupgrade_api.agent_messages import FailureReason, Progress, UpgradeCommand
from hotupgrade_api.launcher_status import (
    LauncherStatus,
    Mode,
    ProcessGeneration,
    ProcessState,
    SocketStatus,
)
from hotupgrade_api.pod_state import PodState

PHASES = ("fetch", "listen", "flip", "rollback")


def value(sample: str, **labels: str) -> float:
    found = metrics.REGISTRY.get_sample_value(f"hotupgrade_agent_{sample}", labels)
    assert found is not None, sample
    return found


def counts() -> list[float]:
    return [value(f"{phase}_seconds_count") for phase in PHASES]


def progress(state: PodState, reason: FailureReason | None = None, **times: float) -> Progress:
    return Progress(id="a", revision="r", state=state, reason=reason, **times)


def generation(number: int, pid: int) -> ProcessGeneration:
    return ProcessGeneration(number=number, state=ProcessState.SERVING, pid=pid)


def test_every_result_and_reason_is_there_before_it_happens() -> None:
    value("upgrades_total", result="committed", reason="")
    for reason in FailureReason:
        value("upgrades_total", result="failed", reason=reason.value)


def test_committed_upgrade_is_counted_with_the_times_that_it_took() -> None:
    before, total = counts(), value("upgrades_total", result="committed", reason="")
    flip_sum = value("flip_seconds_sum")
    metrics.upgrade_ended(progress(PodState.COMMITTED, fetch_ms=10, listen_ms=20, flip_ms=0.5))
    assert [after - was for after, was in zip(counts(), before, strict=True)] == [1, 1, 1, 0]
    assert value("flip_seconds_sum") - flip_sum == pytest.approx(0.0005)
    assert value("upgrades_total", result="committed", reason="") == total + 1


def test_failed_upgrade_is_counted_by_its_reason_and_not_by_what_it_never_came_to() -> None:
    before = counts()
    labels = {"result": "failed", "reason": "FetchFailed"}
    total = value("upgrades_total", **labels)
    metrics.upgrade_ended(progress(PodState.FAILED, FailureReason.FETCH_FAILED))
    assert counts() == before
    assert value("upgrades_total", **labels) == total + 1


def test_scrape_tells_of_living_process_generations_and_memory() -> None:
    launcher = LauncherStatus(
        sequence=1,
        mode=Mode.TRANSPARENT,
        restarts=3,
        generations=[generation(1, 0), generation(2, 17), generation(3, 18)],
        memory_bytes=5,
        memory_limit_bytes=10,
    )
    metrics.update(launcher, 12.5)
    assert value("launcher_up") == 1
    assert value("hot_capable") == 1
    assert value("process_generations") == 2
    assert value("app_restarts") == 3
    assert value("container_memory_bytes") == 5
    assert value("container_memory_limit_bytes") == 10
    assert value("flipped_timestamp_seconds") == 12.5


def test_each_living_process_has_series_of_its_own_and_none_once_it_is_gone() -> None:
    old = ProcessGeneration(
        number=1,
        state=ProcessState.DRAINING,
        pid=17,
        revision="r1",
        started_at=5,
        rss_bytes=4096,
        connections=3,
        cpu_seconds=1.5,
    )
    sockets = [SocketStatus(address=a, queued=2) for a in ("a:1", "b:1")]
    new = ProcessGeneration(
        number=2, state=ProcessState.SERVING, pid=18, weight=25, sockets=sockets
    )
    metrics.update(LauncherStatus(sequence=1, mode=Mode.TRANSPARENT, generations=[old, new]), 0)
    assert value("process_info", generation="1", state="draining", revision="r1") == 1
    assert value("process_established_connections", generation="1") == 3
    assert value("process_cpu_seconds_total", generation="1") == 1.5
    assert value("process_resident_memory_bytes", generation="1") == 4096
    assert value("process_start_time_seconds", generation="1") == 5
    assert value("process_weight_ratio", generation="2") == 0.25
    assert value("process_queued_connections", generation="2") == 4
    metrics.update(LauncherStatus(sequence=2, mode=Mode.TRANSPARENT, generations=[new]), 0)
    gone = "hotupgrade_agent_process_established_connections"
    assert metrics.REGISTRY.get_sample_value(gone, {"generation": "1"}) is None


def test_accepted_connections_are_told_for_each_process_whose_are_known() -> None:
    one, two = (
        ProcessGeneration(number=n, state=ProcessState.SERVING, weight=50, accepted=accepted)
        for n, accepted in ((1, 30), (2, None))
    )
    status = LauncherStatus(sequence=1, mode=Mode.TRANSPARENT, generations=[one, two])
    metrics.update(status, 0)
    name = "process_accepted_connections_total"
    assert value(name, generation="1") == 30
    unknown = metrics.REGISTRY.get_sample_value(f"hotupgrade_agent_{name}", {"generation": "2"})
    assert unknown is None
    metrics.update(None, 0)
    gone = metrics.REGISTRY.get_sample_value(f"hotupgrade_agent_{name}", {"generation": "1"})
    assert gone is None


def test_drain_is_observed_once_when_it_is_over() -> None:
    def scrape(*drains: float) -> float:
        ended = [
            ProcessGeneration(number=n, state=ProcessState.EXITED, started_at=1e9, drain_ms=drain)
            for n, drain in enumerate(drains, 1)
        ]
        metrics.update(LauncherStatus(sequence=1, mode=Mode.TRANSPARENT, generations=ended), 0)
        return value("drain_seconds_count")

    before = value("drain_seconds_count")
    assert [scrape(0) - before, scrape(0, 1500) - before] == [0, 1]
    assert [scrape(0, 1500) - before, scrape(0, 1500, 10) - before] == [1, 2]


@pytest.mark.parametrize(
    ("text", "opens"),
    [
        ("Ip: A\nIp: 1\nTcp: ActiveOpens PassiveOpens\nTcp: 5 7\n", 7),
        ("Tcp: ActiveOpens\nTcp: 5\n", None),
        ("", None),
    ],
)
def test_pods_connections_are_the_kernels_count(
    text: str, opens: float | None, tmp_path: Path
) -> None:
    (tmp_path / "snmp").write_text(text)
    assert passive_opens(tmp_path / "snmp") == opens
    assert passive_opens(tmp_path / "none") is None


def test_scrape_tells_which_launcher_answers_and_only_that_one() -> None:
    for version in ("1", "2"):
        launcher = LauncherStatus(sequence=1, mode=Mode.SIGNAL, launcher_version=version)
        metrics.update(launcher, 0)
    assert value("launcher_info", version="2", mode="signal") == 1
    old = {"version": "1", "mode": "signal"}
    assert metrics.REGISTRY.get_sample_value("hotupgrade_agent_launcher_info", old) is None


def test_scrape_tells_of_a_launcher_that_does_not_answer() -> None:
    metrics.update(None, 0)
    assert value("launcher_up") == 0
    gone = {"version": "2", "mode": "signal"}
    assert metrics.REGISTRY.get_sample_value("hotupgrade_agent_launcher_info", gone) is None


@pytest.mark.parametrize(
    ("state", "since"),
    [
        (PodState.PROBING, 0),
        (PodState.WATCHING, 7),
        (PodState.COMMITTED, 7),
        (PodState.ROLLING_BACK, 0),
        (PodState.FAILED, 0),
    ],
)
def test_what_serves_was_flipped_to_unless_it_was_taken_back(state: PodState, since: float) -> None:
    command = UpgradeCommand(pod_uid="p", hot_upgrade_uid="h", revision="r", id="a")
    journal = Journal(command=command, progress=progress(state), flipped_at=7)
    assert serving_since(journal) == since


def test_nothing_was_flipped_to_where_there_was_no_upgrade() -> None:
    assert serving_since(None) == 0
