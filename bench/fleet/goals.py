"""The goals for the operator, and whether the measured fleets meet them."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from statistics import median

from bench.fleet.fleet import Size
from bench.fleet.measure import Measured
from bench.fleet.rollout import AGENT_SECONDS
from bench.fleet.starved import Starved
from bench.report import goal_state

MB = 1e6
# On a shared machine, the CPU time of the same work varies by half, so it is measured repeatedly.
CPU_SIZE, CPU_UPGRADES = Size(1, 3_000), 5

Figures = tuple[float, ...]
Found = Mapping[Size, Measured | str]  # or why it could not be measured
NOT_MEASURED = "not measured"  # the run was ended before


@dataclass(frozen=True)
class Goal:
    """most: for each of the figures."""

    what: str
    size: Size
    most: Figures
    figures: Callable[[Measured], Figures]


def rest_figures(measured: Measured) -> Figures:
    """Memory in MB, percent of a core, API requests a second besides watches."""
    used = measured.rest
    requests = used.reads + used.writes + used.lease
    return used.memory.all / MB, 100 * used.cpu / used.seconds, requests / used.seconds


def _many_at_rest(measured: Measured) -> Figures:
    used = measured.rest
    return 100 * used.cpu / used.seconds, (used.reads + used.writes) / used.seconds


def _beyond_agents(measured: Measured) -> Figures:
    upgrade = measured.upgrade
    return upgrade.last_commit - AGENT_SECONDS, upgrade.ready - AGENT_SECONDS


def pod_cpu_ms(measured: Measured) -> Figures:
    """Of each upgrade."""
    return tuple(1000 * seconds / measured.size.all_pods for seconds in measured.cpu_seconds)


GOALS = (
    Goal(
        "10,000 pods at rest: memory in MB / % of a core / API requests a second besides watches",
        Size(1, 10_000),
        (250, 5, 1),
        rest_figures,
    ),
    Goal(
        "1,000 pods, all at once: seconds to the last commit / Ready, beyond the agents' own time",
        Size(1, 1_000),
        (2, 3),
        _beyond_agents,
    ),
    Goal("the same with 3,000 pods", Size(1, 3_000), (2, 3), _beyond_agents),
    Goal(
        "a bad version: seconds from the first failure until all 3,000 pods are back",
        Size(1, 3_000),
        (2,),
        lambda measured: (measured.rollback.seconds,),
    ),
    Goal(
        f"10,000 pods, whose agents need {AGENT_SECONDS:g} s: seconds to Ready / to all back",
        Size(1, 10_000),
        (20, 5),
        lambda measured: (measured.upgrade.ready, measured.rollback.seconds),
    ),
    Goal(
        "1,000 HotUpgrades with one pod each, all at once: seconds to Ready",
        Size(1_000, 1),
        (25,),
        lambda measured: (measured.upgrade.ready,),
    ),
    Goal(
        f"CPU for the upgrade of a pod, of 3,000: ms, the median of {CPU_UPGRADES} upgrades",
        CPU_SIZE,
        (3.5,),
        lambda measured: (median(pod_cpu_ms(measured)),),
    ),
    Goal(
        "1,000 HotUpgrades at rest: % of a core / API requests a second besides watches and Lease",
        Size(1_000, 1),
        (5, 0),
        _many_at_rest,
    ),
)


def rows(found: Found, starved: Starved) -> list[str]:
    """Of a Markdown table."""
    measured = [each for each in found.values() if isinstance(each, Measured)]
    slowest = max((each.upgrade.first_command for each in measured), default=float("inf"))
    return [
        *(_of_goal(goal, found[goal.size]) for goal in GOALS),
        _row(
            "seconds from the edit of a spec to the first command to an agent, in any fleet",
            (slowest,),
            (1,),
        ),
        _row(
            "with a tenth of a core: new pods without a launcher / lost Leases",
            (starved.not_injected, starved.lost_leases),
            (0, 0),
        ),
    ]


def _of_goal(goal: Goal, found: Measured | str) -> str:
    if isinstance(found, str):
        state = "" if found == NOT_MEASURED else goal_state(False)
        return f"| {goal.what} | {found} | {_text(goal.most)} | {state} |"
    return _row(goal.what, goal.figures(found), goal.most)


def _row(what: str, figures: Figures, most: Figures) -> str:
    """Compares the figures as they are shown."""
    met = all(round(each, 1) <= limit for each, limit in zip(figures, most, strict=True))
    return f"| {what} | {_text(figures)} | {_text(most)} | {goal_state(met)} |"


def _text(figures: Sequence[float]) -> str:
    return " / ".join(f"{each:.1f}".removesuffix(".0") for each in figures)
