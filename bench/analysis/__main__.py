"""Prints the share of simulated upgrades that are stopped: `python -m bench.analysis`."""

import random
from collections.abc import Callable

from bench.analysis import latency, resources
from bench.analysis.latency import Windows
from hotupgrade_api.analysis import RankTest
from hotupgrade_operator.features.analysis import rank_test
from hotupgrade_operator.features.analysis.evaluation import Outcome

SEED, UPGRADES = 1, 1000
RISES = (0, 25, 50, 100, 200)  # percent
CHANGES = {
    "none": (1, 1),
    "CPU x 2": (2, 1),
    "CPU x 5": (5, 1),
    "memory x 2": (1, 2),
    "memory x 3": (1, 3),
}


def _is_bad(new: list[float], stable: list[float], before: list[float]) -> bool:
    return rank_test.judge(RankTest(), new, stable, before).outcome is Outcome.BAD


JUDGES: dict[str, Callable[[Windows], bool]] = {
    "stable pods and the time before": lambda w: _is_bad(w.new, w.stable, w.before),
    "only the time before": lambda w: _is_bad(w.new, [], w.before),
    "only stable pods": lambda w: _is_bad(w.new, w.stable, []),
    "a plain U test with stable pods": lambda w: (
        rank_test.p_value(w.new, w.stable) < rank_test.SIGNIFICANCE[1]
    ),
}


def _row(*cells: object) -> None:
    print("| " + " | ".join(map(str, cells)) + " |")


def _percent(count: int) -> str:
    return f"{100 * count / UPGRADES:.1f} %"


def main() -> None:
    rng = random.Random(SEED)
    print(f"Rank test: rolled back by one measurement, of {UPGRADES} upgrades each\n")
    _row("baseline", *(f"P99 +{rise} %" for rise in RISES))
    _row(*["---"] * (len(RISES) + 1))
    drawn = [[latency.windows(rng, 1 + rise / 100) for _ in range(UPGRADES)] for rise in RISES]
    for name, is_bad in JUDGES.items():
        _row(name, *(_percent(sum(map(is_bad, each))) for each in drawn))
    print("\nProcesses: rolled back (and only paused) within five minutes, with one pod\n")
    _row("weight", *CHANGES)
    _row(*["---"] * (len(CHANGES) + 1))
    for weight in (10, 50, 90, 100):
        cells = []
        for cpu, memory in CHANGES.values():
            found = [resources.outcomes(rng, weight, cpu, memory) for _ in range(UPGRADES)]
            bad = sum(Outcome.BAD in each for each in found)
            paused = sum(Outcome.INCONCLUSIVE in each and Outcome.BAD not in each for each in found)
            cells.append(_percent(bad) + (f" ({_percent(paused)})" if paused else ""))
        _row(weight, *cells)


if __name__ == "__main__":
    main()
