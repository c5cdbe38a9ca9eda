"""Pure: what is measured, and the goal of each case."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import product

from hotupgrade_api.handoff import Handoff

PODS, MEGABYTES = (6, 24), (10, 100)
SLOW_SECONDS = 10
ROLLING, SURGE = "rolling", "surge"  # the ways that each case is compared with


@dataclass(frozen=True)
class Workload:
    """One Deployment. All measurements with an equal one share it."""

    way: str
    pods: int = PODS[0]
    has_sidecars: bool = False
    has_pool: bool = False


@dataclass(frozen=True)
class Measurement:
    """until_green: the time ends with the pipeline's wait, not with the old version's answers."""

    workload: Workload
    way: str
    megabytes: int = MEGABYTES[0]
    start_seconds: int = 0  # of the app
    until_green: bool = False
    has_streams: bool = False

    @property
    def is_repeated(self) -> bool:
        """Whether it is so short that chance decides much of it."""
        is_small = self.workload.pods <= PODS[0] and self.megabytes <= MEGABYTES[0]
        is_long = self.start_seconds or self.until_green or self.workload.has_sidecars
        return is_small and not is_long and self.way != SURGE

    def rolled(self, way: str) -> Measurement:
        """The same as a rolling update. That does not notice a pool, so it is measured once."""
        return replace(self, way=way, workload=replace(self.workload, way=ROLLING, has_pool=False))


@dataclass(frozen=True)
class Goal:
    text: str
    most_seconds: Callable[[float], float]  # from those of the rolling update


HALF = Goal("half of the rolling update", lambda rolling: rolling / 2)
FIFTH = Goal("a fifth of the rolling update", lambda rolling: rolling / 5)
NO_SLOWER = Goal("the rolling update", lambda rolling: rolling)
START = Goal("the start plus 1.5 s", lambda _: SLOW_SECONDS + 1.5)
WINDOW = Goal("the window plus 2 s", lambda _: Handoff().rollback_window_seconds + 2.0)


@dataclass(frozen=True)
class Case:
    title: str
    goal: Goal | None
    own: Measurement

    @property
    def measurements(self) -> tuple[Measurement, Measurement, Measurement]:
        """Its own, the rolling update, and that with maxSurge 100%."""
        return self.own, self.own.rolled(ROLLING), self.own.rolled(SURGE)

    def sized(self, pods: int, megabytes: int) -> Case:
        workload = replace(self.own.workload, pods=pods)
        return replace(self, own=replace(self.own, workload=workload, megabytes=megabytes))


def _with(way: str, *, has_sidecars: bool = False, has_pool: bool = False) -> Measurement:
    return Measurement(Workload(way, has_sidecars=has_sidecars, has_pool=has_pool), way)


def _slow(measurement: Measurement) -> Measurement:
    return replace(measurement, start_seconds=SLOW_SECONDS)


_BINARY, _POOL = _with("binary"), _with("binary", has_pool=True)
_GREEN, _SLOW = replace(_BINARY, until_green=True), f"starts in {SLOW_SECONDS} s"
CASES = {
    "at-once": Case("the app starts at once", HALF, _BINARY),
    "istio": Case("behind Istio's sidecars", FIFTH, _with("binary", has_sidecars=True)),
    "pool": Case("with a connection pool", HALF, _POOL),
    "slow": Case(f"the app {_SLOW}", START, _slow(_BINARY)),
    "slow-pool": Case(f"it {_SLOW}, with a pool", NO_SLOWER, _slow(_POOL)),
    "image": Case("`kubectl set image`", NO_SLOWER, _with("path")),
    "pipeline": Case("the pipeline is green", WINDOW, _GREEN),
    "streams": Case("the pipeline is green, with streams", None, replace(_GREEN, has_streams=True)),
    "slow-image": Case(f"`kubectl set image`; the app {_SLOW}", None, _slow(_with("path"))),
    "no-command": Case("`kubectl set image`, without `command`", None, _with("no-command")),
    "whole-image": Case("`kubectl set image`, with scope Image", None, _with("image")),
    "in-place": Case("the image is changed in place, without hotupgrade", None, _with("in-place")),
}


def chosen(names: Sequence[str], pods: Sequence[int], megabytes: Sequence[int]) -> list[Case]:
    """Without names: the cases with a goal. Without sizes: the first case in all, and the others in
    the smallest."""
    cases: list[Case] = []
    for name in names or [name for name, case in CASES.items() if case.goal]:
        most = None if name == "at-once" and not (names or pods or megabytes) else 1
        sizes = product(pods or PODS[:most], megabytes or MEGABYTES[:most])
        cases += [CASES[name].sized(*size) for size in sizes]
    return cases


def by_workload(measurements: Iterable[Measurement]) -> dict[Workload, list[Measurement]]:
    """Each measurement once."""
    found: dict[Workload, list[Measurement]] = {}
    for each in dict.fromkeys(measurements):
        found.setdefault(each.workload, []).append(each)
    return found
