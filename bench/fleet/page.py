"""Renders the report from measured figures."""

from collections.abc import Callable, Sequence

from bench.fleet import goals
from bench.fleet.agents import FETCH_SECONDS, START_SECONDS
from bench.fleet.fleet import CONCURRENT, Size
from bench.fleet.goals import MB, Found
from bench.fleet.measure import Measured
from bench.fleet.rollout import WINDOW_SECONDS
from bench.fleet.starved import NEW_PODS, Starved
from bench.report import machine

PODS = (100, 1_000, 3_000, 10_000)
MANY = 100  # HotUpgrades
SIZES = (
    *(Size(1, pods) for pods in PODS),
    *(Size(MANY, pods // MANY) for pods in PODS),
    Size(1_000, 1),
)
STARVED = Size(1, 1_000)
MOST_KUBERNETES = 1_000  # pods with a real API server: it shares the machine

REST = (
    *("memory, MB", "% of a core", "API requests a second", "requests to agents a second"),
    "new TLS connections to agents",
)
UPGRADE = (
    *("first command", "last commit", "Ready", "waited for a CPU", "CPU", "API reads"),
    *("API writes", "requests to agents", "most memory, MB"),
)
ROLLBACK = ("all pods are back after", "waited for a CPU", "CPU", "requests to agents")


def _cpu_of_each(found: Found) -> str:
    measured = found[goals.CPU_SIZE]
    figures = goals.pod_cpu_ms(measured) if isinstance(measured, Measured) else ()
    each = ", ".join(f"{figure:.1f}" for figure in figures) or goals.NOT_MEASURED
    return f"CPU for a pod in each upgrade, in ms: {each}. Other figures are of the first."


def render(found: Found, starved: Starved, when: str) -> str:
    """The page, as Markdown."""
    rows = "\n".join(goals.rows(found, starved))
    several = {size: measured for size, measured in found.items() if size.pods > 1}
    return f"""# Performance with many pods

`make bench-fleet` writes this page. It measured one operator {when}:
{machine()}.

| what | figure | at most | |
|---|---|---|---|
{rows}

{_cpu_of_each(found)}

The operator is the real one, and one program simulates the agents of all pods. Up to
{MOST_KUBERNETES:,} pods, the API server is a real one with etcd; above that, it is the one of
`make demo`. All of them share the machine. The operator runs with the defaults of OpenSSL, as
in its image.

Each agent fetches for {FETCH_SECONDS:g} s, starts the new version within {START_SECONDS:g} s, and
has a rollback window of {WINDOW_SECONDS} s. This is the agents' own time.

With a tenth of a core, the operator upgrades {STARVED.all_pods:,} pods while {NEW_PODS} others are
created, {CONCURRENT} at a time.

## At rest

{_table(REST, found, _rest)}

## Upgrade of all pods at once

Times are in seconds after the edit of the specs.

{_table(UPGRADE, found, _upgrade)}

## Rollback of a bad version

The version fails in one pod of each HotUpgrade when all pods serve it. Times are in seconds after
that.

{_table(ROLLBACK, several, _rollback)}
"""


def _table(columns: Sequence[str], found: Found, cells: Callable[[Measured], Sequence[str]]) -> str:
    lines = [("pods", "HotUpgrades", *columns), ("---",) * (len(columns) + 2)]
    for size, measured in found.items():
        figures = [measured] if isinstance(measured, str) else cells(measured)
        lines.append((f"{size.all_pods:,}", f"{size.hot_upgrades:,}", *figures))
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def _rest(measured: Measured) -> Sequence[str]:
    memory, cpu, requests = goals.rest_figures(measured)
    used = measured.rest
    agents = f"{used.agents / used.seconds:.1f}"
    return f"{memory:.0f}", f"{cpu:.1f}", f"{requests:.1f}", agents, str(used.handshakes)


def _upgrade(measured: Measured) -> Sequence[str]:
    upgrade, used = measured.upgrade, measured.upgrade.usage
    ready = f"{upgrade.ready:.1f}" if upgrade.finished else "not finished"
    times = (f"{upgrade.first_command:.1f}", f"{upgrade.last_commit:.1f}", ready)
    requests = (str(used.reads), str(used.writes), str(used.agents))
    return (
        *times,
        f"{used.waited:.1f}",
        f"{used.cpu:.1f}",
        *requests,
        f"{used.memory.peak / MB:.0f}",
    )


def _rollback(measured: Measured) -> Sequence[str]:
    rollback, used = measured.rollback, measured.rollback.usage
    seconds = f"{rollback.seconds:.1f}" if rollback.finished else "not finished"
    return seconds, f"{used.waited:.1f}", f"{used.cpu:.1f}", str(used.agents)
