"""An agent's answer is hostile input: what would not fit a status or a label is not read at all."""

import msgspec
import pytest

from hotupgrade_api.agent_messages import AgentStatus, Progress
from hotupgrade_api.launcher_status import (
    Base,
    LauncherStatus,
    Mode,
    ProcessGeneration,
    ProcessState,
    SocketStatus,
)
from hotupgrade_api.pod_state import PodState
from hotupgrade_operator.clients.agents.answer import MAX_KEPT_BYTES, read_status

GOOD = AgentStatus(
    pod_uid="p",
    sequence=1,
    agent_version="1",
    revision="9f86d081884c7d65",
    base=Base(image="registry.example.com/web:1", sha256="a" * 64),
    progress=Progress(id="i", revision="9f86d081884c7d65", state=PodState.WATCHING, message="m"),
)


def read(answer: AgentStatus) -> AgentStatus:
    return read_status(msgspec.json.encode(answer))


def launcher(*processes: ProcessGeneration, limit: int = 0) -> LauncherStatus:
    return LauncherStatus(
        sequence=1,
        mode=Mode.TRANSPARENT,
        generations=list(processes),
        memory_limit_bytes=limit,
    )


def test_an_ordinary_answer_is_read() -> None:
    assert read(GOOD) == GOOD


@pytest.mark.parametrize(
    "change",
    [
        {"revision": "no label"},
        {"revision": "a" * 64},
        {"committed_revision": ""},
        {"version": "v" * 129},
        {"reason": "r" * 5000},
        {"superseded": "s" * 5000},
        {"base": Base(image="i" * 2000)},
        {"progress": Progress(id="i", revision="-", state=PodState.FAILED)},
        {"progress": Progress(id="i", revision="r", state=PodState.FAILED, message="m" * 5000)},
        {"progress": Progress(id="i", revision="r", state=PodState.FAILED, started_at=1e300)},
        {"clock": -1e300},
        {"store_room_bytes": 1 << 64},
        {"launcher": launcher(limit=1 << 64)},
        {"launcher": launcher(*[ProcessGeneration(number=1, state=ProcessState.EXITED)] * 2000)},
        {"agent_version": "v" * MAX_KEPT_BYTES},
    ],
    ids=",".join,
)
def test_an_answer_that_would_not_fit_is_refused(change: dict[str, object]) -> None:
    with pytest.raises(msgspec.DecodeError):
        read(msgspec.structs.replace(GOOD, **change))


def test_status_of_a_server_with_thousands_of_ports_takes_little_memory() -> None:
    ports = [SocketStatus(address=f"0.0.0.0:{port}", slots=[1, 2]) for port in range(5000)]
    serving = ProcessGeneration(number=1, state=ProcessState.SERVING, rss_bytes=5, sockets=ports)
    found = read(msgspec.structs.replace(GOOD, launcher=launcher(serving))).launcher
    assert found is not None
    kept = found.generations[0]
    assert (kept.rss_bytes, len(kept.sockets)) == (5, 2)


def test_long_status_keeps_a_udp_socket_on_loopback_for_preflight() -> None:
    ports = [SocketStatus(address=f"udp:0.0.0.0:{port}") for port in range(5000)]
    local = SocketStatus(address="udp:127.0.0.1:53")
    serving = ProcessGeneration(number=1, state=ProcessState.SERVING, sockets=[*ports, local])
    found = read(msgspec.structs.replace(GOOD, launcher=launcher(serving))).launcher
    assert found is not None
    assert found.generations[0].sockets == [local, ports[0]]
