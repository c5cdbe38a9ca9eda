"""Pure: what a story is, its text, and the story of a seed."""

import random
from collections.abc import Mapping
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Self, TypeVar

T = TypeVar("T")

EXAMPLE = "StatefulSet 3 migration Image quota: good; slow starting +0.5 kill-app +0 evict"


class Kind(StrEnum):
    STATEFUL_SET = "StatefulSet"
    DEPLOYMENT = "Deployment"


class Scope(StrEnum):
    PATH = "Path"
    IMAGE = "Image"


class App(StrEnum):
    DATABASE = "database"
    MIGRATION = "migration"  # a database whose init container writes its volume
    STATELESS = "stateless"


class Neighbour(StrEnum):
    QUOTA = "quota"  # with room only for the pods that plain Kubernetes needs
    WEBHOOK = "webhook"  # it changes every pod, and annotates every update


class Flaw(StrEnum):
    GOOD = "good"
    SLOW = "slow"
    VERY_SLOW = "very-slow"
    FAILS_ONCE = "fails-once"
    HANGS_ONCE = "hangs-once"
    BROKEN = "broken"  # the next image fixes it
    UNCONFIGURED = "unconfigured"  # a new variable fixes it

    @property
    def needs_fix(self) -> bool:
        return self in (Flaw.BROKEN, Flaw.UNCONFIGURED)

    @property
    def recovers(self) -> bool:
        return self in (Flaw.FAILS_ONCE, Flaw.HANGS_ONCE)


class Moment(StrEnum):
    BEFORE = "before"
    SET = "set"  # the workload has the new image
    STOPPING = "stopping"
    STARTING = "starting"  # the new version or its migration
    FAILED = "failed"
    SERVING = "serving"
    DONE = "done"


class Event(StrEnum):
    KILL_APP = "kill-app"
    KILL_AGENT = "kill-agent"
    KILL_TWIN = "kill-twin"  # or the keeper
    KILL_MIGRATION = "kill-migration"
    KILL_KUBELET = "kill-kubelet"
    KILL_OPERATOR = "kill-operator"
    LOSE_SANDBOX = "lose-sandbox"
    REBOOT = "reboot"
    EVICT = "evict"
    SCALE_UP = "scale-up"
    SCALE_DOWN = "scale-down"
    SCALE_TO_ZERO = "scale-to-zero"  # and back
    EDIT = "edit"
    RELEASE = "release"
    RESTORE = "restore"
    DELETE_HOTUPGRADE = "delete-hotupgrade"


@dataclass(frozen=True)
class Shape:
    kind: Kind
    pods: int
    app: App
    scope: Scope
    neighbours: tuple[Neighbour, ...] = ()

    def __str__(self) -> str:
        return " ".join((self.kind, str(self.pods), self.app, self.scope, *self.neighbours))

    @classmethod
    def parse(cls, text: str) -> Self:
        kind, pods, app, scope, *neighbours = text.split()
        return cls(Kind(kind), int(pods), App(app), Scope(scope), tuple(map(Neighbour, neighbours)))

    @property
    def has_data(self) -> bool:
        return self.app is not App.STATELESS

    @property
    def has_one_claim(self) -> bool:
        """Such a workload can have only one pod."""
        return self.has_data and self.kind is Kind.DEPLOYMENT


@dataclass(frozen=True)
class Release:
    """steps: begin at the moment. Each has the seconds to wait, and the event that follows."""

    flaw: Flaw
    moment: Moment = Moment.SET
    steps: tuple[tuple[float, Event], ...] = ()

    def __str__(self) -> str:
        steps = " ".join(f"+{seconds:g} {event}" for seconds, event in self.steps)
        return f"{self.flaw} {self.moment} {steps}" if steps else str(self.flaw)

    @classmethod
    def parse(cls, text: str) -> Self:
        flaw, *rest = text.split()
        moment, *words = rest or [Moment.SET]
        steps = zip(map(float, words[::2]), map(Event, words[1::2]), strict=True)
        return cls(Flaw(flaw), Moment(moment), tuple(steps))

    @property
    def events(self) -> frozenset[Event]:
        return frozenset(event for _, event in self.steps)


@dataclass(frozen=True)
class Story:
    shape: Shape
    releases: tuple[Release, ...]

    def __str__(self) -> str:
        return f"{self.shape}: {'; '.join(map(str, self.releases))}"

    @classmethod
    def parse(cls, text: str) -> Self:
        """Raises ValueError."""
        try:
            shape, releases = text.split(":")
            return cls(Shape.parse(shape), tuple(map(Release.parse, releases.split(";"))))
        except ValueError as error:
            raise ValueError(f"cannot read {text!r}: {error}; must be like {EXAMPLE!r}") from None

    @property
    def events(self) -> frozenset[Event]:
        return frozenset(event for release in self.releases for event in release.events)

    @property
    def most_pods(self) -> int:
        """That plain Kubernetes needs at a time. A rolling Deployment needs one more."""
        added = sum(event is Event.SCALE_UP for each in self.releases for _, event in each.steps)
        surges = self.shape.kind is Kind.DEPLOYMENT and not self.shape.has_one_claim
        return self.shape.pods + added + surges

    @property
    def disturbs_others(self) -> bool:
        return bool(self.events & {Event.KILL_KUBELET, Event.KILL_OPERATOR})


def story_of(seed: int) -> Story:
    dice = random.Random(seed)
    kind = draw(dice, {Kind.STATEFUL_SET: 3, Kind.DEPLOYMENT: 2})
    stateless = 5 if kind is Kind.DEPLOYMENT else 1
    app = draw(dice, {App.DATABASE: 4, App.MIGRATION: 4, App.STATELESS: stateless})
    shape = Shape(kind, 1, app, draw(dice, dict.fromkeys(Scope, 1)))
    if not shape.has_one_claim:
        shape = Shape(kind, draw(dice, {1: 2, 3: 1}), app, shape.scope)
    releases = tuple(_release(dice, shape) for _ in range(draw(dice, {1: 4, 2: 1})))
    # What is drawn last does not change the rest of a seed's story.
    neighbours = tuple(each for each in Neighbour if draw(dice, {False: 2, True: 1}))
    return Story(replace(shape, neighbours=neighbours), releases)


def _release(dice: random.Random, shape: Shape) -> Release:
    may_take_long = shape.has_data and shape.pods == 1
    flaws = {Flaw.GOOD: 10, Flaw.SLOW: 3, Flaw.FAILS_ONCE: 4, Flaw.BROKEN: 3, Flaw.UNCONFIGURED: 2}
    flaw = draw(dice, flaws | {Flaw.VERY_SLOW: may_take_long, Flaw.HANGS_ONCE: may_take_long})
    moment = draw(dice, _moments(shape, flaw))
    steps = tuple(
        (draw(dice, {0: 4, 0.3: 2, 0.6: 1, 1: 1, 2: 1, 4: 1}), draw(dice, _events(shape, moment)))
        for _ in range(draw(dice, {1: 2, 2: 1}))
    )
    return Release(flaw, moment, steps)


def _moments(shape: Shape, flaw: Flaw) -> dict[Moment, int]:
    """A moment that may never come has the weight 0."""
    fails = flaw.needs_fix or flaw is Flaw.FAILS_ONCE
    stops = shape.has_data or not fails
    return {
        Moment.BEFORE: 1,
        Moment.SET: 2,
        Moment.STOPPING: 2 * stops,
        Moment.STARTING: 4,
        Moment.FAILED: 3 * fails,
        Moment.SERVING: 3 * (stops and not flaw.needs_fix),
        Moment.DONE: 1,
    }


def _events(shape: Shape, moment: Moment) -> dict[Event, int]:
    return dict.fromkeys(Event, 1) | {
        Event.KILL_TWIN: 2 * (shape.scope is Scope.IMAGE),
        Event.KILL_MIGRATION: 4 * (shape.app is App.MIGRATION and moment is Moment.STARTING),
        Event.EVICT: 2,
        Event.SCALE_UP: not shape.has_one_claim,
        Event.SCALE_DOWN: 2 * (shape.pods > 1),
    }


def draw(dice: random.Random, weights: Mapping[T, float]) -> T:
    return dice.choices(list(weights), list(weights.values()))[0]
