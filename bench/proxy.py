"""The rate of an nginx that connects to its back end for each request, between upgrades.
`python -m bench.proxy` measures only this."""

import statistics
import tempfile
from dataclasses import dataclass
from pathlib import Path

from bench.measure import Ratio, Server, in_turns, rate_ratio
from bench.processes import Binaries, build, started
from bench.report import goal_state, ratio_text
from tests.conformance import catalogue
from tests.functional.launcher_process import free_port
from tests.third_party.nginx_config import answering, nginx_config

SETS = 6
ROUNDS = 20  # a set
GOAL = 0.97


@dataclass(frozen=True)
class ProxyRates:
    """plain: requests a second without the launcher. The others are ratios to it. untrapped: the
    launcher's filter does not look at `connect`."""

    plain: float
    launcher: Ratio
    untrapped: Ratio


def rates(binaries: Binaries, directory: Path) -> ProxyRates:
    back_end = free_port()

    def plain(port: int) -> list[str]:
        passing = (
            f"listen 127.0.0.1:{port}; location / {{ proxy_pass http://127.0.0.1:{back_end}; }}"
        )
        return _nginx(directory, passing)

    def under_launcher(*options: str) -> Server:
        return lambda port: [
            *(str(binaries.launcher), "run", "--socket", str(directory / f"proxy-{port}.sock")),
            *(*options, "--", *plain(port)),
        ]

    servers = (plain, under_launcher(), under_launcher("--calls-itself=false"))
    with started(_nginx(directory, answering(f"127.0.0.1:{back_end}")), back_end):
        alone, launcher, untrapped = in_turns(binaries, servers, SETS, ROUNDS, "-light")
    rate = statistics.median(one.rate for one in alone)
    return ProxyRates(rate, rate_ratio(launcher, alone), rate_ratio(untrapped, alone))


def section(measured: ProxyRates) -> str:
    table = "\n".join(
        f"| {name} | {ratio_text(ratio)} | >= {GOAL} | {goal_state(ratio.median >= GOAL)} |"
        for name, ratio in (
            ("by default", measured.launcher),
            ("with `--calls-itself=false`", measured.untrapped),
        )
    )
    return f"""
## A proxy that connects for each request

An nginx with two workers passes each request to another nginx. Without the launcher, it answered
{measured.plain:.0f} requests a second. The method is that of the throughput, with
{SETS * ROUNDS} rounds.

| launcher | requests a second, with / without | goal | |
|---|---|---|---|
{table}
"""


def _nginx(directory: Path, server: str) -> list[str]:
    own = Path(tempfile.mkdtemp(dir=directory))
    config = own / "nginx.conf"
    config.write_text(nginx_config(own, server, daemon="off"))
    return [f"{catalogue.NGINX.get()}/usr/sbin/nginx", "-c", str(config), "-e", f"{own}/start.log"]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="hotupgrade-bench-") as name:
        print(section(rates(build(Path(name)), Path(name))))
