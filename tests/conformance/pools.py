"""Measures upgrades and rollbacks of a server whose clients keep their connections."""

import os
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path

from tests.conformance.measure import READY, UPGRADES, keep_logs, launched, wait_for_old_processes
from tests.conformance.pins import Unavailable
from tests.conformance.pool_clients import ordering
from tests.conformance.pool_results import HTTP2_SEARCH_SECONDS, PoolResult, Route, Setting, Window
from tests.conformance.server import Place, Server
from tests.functional.launcher_process import (
    LauncherProcess,
    free_port,
    go_server,
    listens,
    started_bare,
    until,
)

ROLLBACKS = 5
ENDINGS = (("rollback",) + ("promote",) * (UPGRADES // ROLLBACKS)) * ROLLBACKS
WINDOW_SECONDS = 1.5
FILL_SECONDS = 1.0  # for the pools to open connections to the first version


def measure_pools(
    server: Server,
    setting: Setting,
    through: Mapping[Route, Server],
    endings: tuple[str, ...] = ENDINGS,
) -> PoolResult:
    """through: the proxies. endings: for each new version, the command that ends its window."""
    with tempfile.TemporaryDirectory(prefix="hotupgrade-conformance-") as name:
        try:
            result = _measure(server, setting, through, endings, Path(name))
        except (AssertionError, Unavailable, subprocess.TimeoutExpired) as error:
            first_line = str(error).partition("\n")[0]
            result = PoolResult(server.name, setting, error=f"cannot measure: {first_line}")
        if result.shortfalls:
            keep_logs(Path(name), f"{server.name}.{setting}")
        return result


def _measure(
    server: Server,
    setting: Setting,
    through: Mapping[Route, Server],
    endings: tuple[str, ...],
    directory: Path,
) -> PoolResult:
    folder, windows = server.pin.get(), []
    with ExitStack() as backends:
        place = Place(directory, free_port(), backends.enter_context(_backend("v1")))
        with (
            launched(server, folder, place, "--kept-connections", setting.lower()) as launcher,
            ordering(server, place, through) as orders,
        ):
            time.sleep(FILL_SECONDS)
            for number, ending in enumerate(endings, start=2):
                version = f"v{number}"
                backend = backends.enter_context(_backend(version))
                server.command(folder, replace(place, backend=backend))  # writes its configuration
                windows.append(_flip(launcher, version, server, place))
                launcher.must(ending)
                if ending == "rollback":
                    wait_for_old_processes(launcher)
            wait_for_old_processes(launcher)
    return PoolResult(server.name, setting, orders, windows, load=os.getloadavg()[0])


@contextmanager
def _backend(version: str) -> Iterator[int]:
    """Yields its port. A server that is a proxy shows its version by the backend that it calls."""
    port = free_port()
    with started_bare(["env", f"VERSION={version}", str(go_server("v1")), f"127.0.0.1:{port}"]):
        until("the backend listens", lambda: listens("127.0.0.1", port))
        yield port


def _flip(launcher: LauncherProcess, version: str, server: Server, place: Place) -> Window:
    """Starts the version, gives it all the weight, and waits for the end of its window."""
    probe = server.probe(place)
    launcher.must(
        "upgrade", "--hold", "--env", f"VERSION={version}", "--ready-timeout", READY, *probe
    )
    launcher.must("weight", "100")
    if server.scheme == "grpc":
        time.sleep(HTTP2_SEARCH_SECONDS)
    begin = time.time()
    time.sleep(WINDOW_SECONDS)
    return Window(version, begin, time.time())
