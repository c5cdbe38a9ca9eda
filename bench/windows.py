"""What the modes pass and relay cost beside the server alone, under Wine.

Run it with `make bench-windows`. docs/performance.md has the result. Wine makes each call on a
socket expensive, so the ratios on Windows will differ.
"""

import os
import tempfile
from pathlib import Path

from bench.measure import ratio
from bench.processes import run_load, wait_until_listening
from tests.functional.launcher.windows import wine
from tests.functional.launcher.windows.launcher import Shop, server_exe
from tests.functional.launcher_process import free_port, go_build

ROUNDS = 15
SLICE_SECONDS = 0.5
LOADS = {"kept connections": ("-keepalive",), "new connections": ()}


def main() -> None:
    with tempfile.TemporaryDirectory() as name, wine.running(Path(name)) as running:
        folder, ports = Path(name), {"alone": free_port(), "alone again": free_port()}
        server = server_exe(folder, "v1")
        for port in ports.values():
            running.start(server, f"127.0.0.1:{port}", log=folder / "alone.log")
            wait_until_listening(port)
        for mode in ("pass", "relay"):
            shop = Shop(running, Path(tempfile.mkdtemp(dir=folder)), mode)
            shop.start()
            ports[mode] = shop.port
        for title, options in LOADS.items():
            rounds = [{k: _rate(port, options) for k, port in ports.items()} for _ in range(ROUNDS)]
            alone = ratio([each["alone"] for each in rounds]).median
            print(f"{title}: {alone:.0f} requests a second alone")
            for variant in list(ports)[1:]:
                found = ratio([each[variant] / each["alone"] for each in rounds])
                print(f"  {variant}: {found.median:.2f} ({found.low:.2f} to {found.high:.2f})")
    print(f"load average {os.getloadavg()[0]:.1f}")


def _rate(port: int, options: tuple[str, ...]) -> float:
    load = go_build("tests/functional/load", "load")
    report = run_load(load, port, SLICE_SECONDS, "-concurrency", "8", *options)
    if report["failed"]:
        raise RuntimeError(f"requests failed on port {port}: {report['errors']}")
    return float(report["per_s"])


if __name__ == "__main__":
    main()
