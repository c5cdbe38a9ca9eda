"""Simulated series of P99 latency, as a range query returns them.

The logarithm of a sample is the sum of:

- the load, which all pods share and which changes slowly: AR(1), with a standard deviation of 15 %
- an offset of the pods, for their nodes: 10 % for the canary
- noise of 20 %, as the mean of two steps: the range of `rate()` is twice the step
- in 3 % of the steps, a spike to three times the value

The values are rounded to 10 ms around 200 ms, so many are tied.
"""

import math
import random
from dataclasses import dataclass
from itertools import pairwise

from hotupgrade_operator.features.analysis.rank_test import SAMPLES

LOAD, LOAD_CORRELATION, NODE, NOISE, SPIKES = 0.15, 0.95, 0.10, 0.20, 0.03
WARM_UP = (2.0, 1.3)  # the first samples of a new process, as factors


@dataclass(frozen=True)
class Windows:
    new: list[float]
    stable: list[float]
    before: list[float]


def windows(rng: random.Random, factor: float) -> Windows:
    """factor: of the new version's latency."""
    load = [rng.gauss(0, LOAD)]
    for _ in range(2 * SAMPLES - 1):
        step = rng.gauss(0, LOAD * math.sqrt(1 - LOAD_CORRELATION**2))
        load.append(LOAD_CORRELATION * load[-1] + step)
    node = math.exp(rng.gauss(0, NODE))
    slow_start = [*WARM_UP, *[1.0] * (SAMPLES - len(WARM_UP))]
    return Windows(
        new=_series(rng, load[SAMPLES:], [node * factor * each for each in slow_start]),
        stable=_series(rng, load[SAMPLES:], [1.0] * SAMPLES),
        before=_series(rng, load[:SAMPLES], [node] * SAMPLES),
    )


def _series(rng: random.Random, load: list[float], factors: list[float]) -> list[float]:
    steps = [
        rng.gauss(0, NOISE * math.sqrt(2)) + (2 * math.log(3) if rng.random() < SPIKES else 0)
        for _ in range(SAMPLES + 1)
    ]
    return [
        round(0.2 * factor * math.exp(level + (first + second) / 2), 2)
        for level, factor, (first, second) in zip(load, factors, pairwise(steps), strict=True)
    ]
