"""Pure: a story in which no release is under way, its text, and the story of a seed."""

import random
from dataclasses import dataclass
from enum import StrEnum
from typing import Self

from tests.stories.story import App, Kind, Scope, Shape, Story, draw, story_of

WORD, SEED_PREFIX = "between", "b"
EXAMPLE = f"{WORD} StatefulSet 2 database Image, httpGet startup liveness: upgrade crash hang"


class Probe(StrEnum):
    """The kind of all probes of the app."""

    HTTP = "httpGet"
    TCP = "tcpSocket"
    EXEC = "exec"


class Trait(StrEnum):
    STARTUP = "startup"  # a startup probe that allows an hour
    LIVENESS = "liveness"
    PATIENT = "patient"  # only the container's end makes the pod unready; else one failed probe
    GUARANTEED = "guaranteed"
    LARGE = "large"  # it requests much more CPU than the agent


class Incident(StrEnum):
    LATE_DEPENDENCY = "late-dependency"  # the first start fails
    VERY_LATE_DEPENDENCY = "very-late-dependency"
    UPGRADE = "upgrade"  # a release that has ended before the next incident
    CRASH = "crash"
    EXIT = "exit-0"
    OUT_OF_MEMORY = "oom"
    HANG = "hang"
    LOSE_ROUTE = "lose-route"
    CRASH_AGENT = "crash-agent"  # its process, not its container
    LOAD = "load"


FAILED_STARTS = {Incident.LATE_DEPENDENCY: 1, Incident.VERY_LATE_DEPENDENCY: 3}


@dataclass(frozen=True)
class Between:
    shape: Shape
    probe: Probe
    traits: tuple[Trait, ...]
    incidents: tuple[Incident, ...]

    disturbs_others = False

    def __str__(self) -> str:
        probes = " ".join((self.probe, *self.traits))
        return f"{WORD} {self.shape}, {probes}: {' '.join(self.incidents)}"

    @classmethod
    def parse(cls, text: str) -> Self:
        """Raises ValueError."""
        try:
            workload, incidents = text.strip().removeprefix(WORD).split(":")
            shape, probes = workload.split(",")
            probe, *traits = probes.split()
            own = tuple(map(Trait, traits)), tuple(map(Incident, incidents.split()))
            story = cls(Shape.parse(shape), Probe(probe), *own)
        except ValueError as error:
            raise ValueError(f"cannot read {text!r}: {error}; must be like {EXAMPLE!r}") from None
        if why := story.why_impossible:
            raise ValueError(f"cannot play {text!r}: {why}")
        return story

    @property
    def failed_starts(self) -> int:
        return sum(FAILED_STARTS.get(each, 0) for each in self.incidents)

    @property
    def why_impossible(self) -> str:
        """Empty if each incident leads a plain pod to one state, in which it stays."""
        shape, traits, incidents = self.shape, self.traits, self.incidents
        loses_route = Incident.LOSE_ROUTE in incidents
        if shape.app is App.MIGRATION or shape.traits:
            return "it must have neither a migration nor neighbours"
        if shape.has_one_claim and (shape.pods > 1 or Incident.LOAD in incidents):
            return "a Deployment with data must keep one pod"
        if FAILED_STARTS.keys() & incidents[1:]:
            return "a late dependency must come first"
        if Incident.LOAD in incidents[:-1]:
            return "load must come last, because it adds a pod"
        if Incident.HANG in incidents and Trait.LIVENESS not in traits:
            return "a hang needs liveness"
        if loses_route and Trait.PATIENT in traits:
            return "a patient readiness probe does not notice a lost route"
        if loses_route and self.probe is not Probe.EXEC and Trait.LIVENESS in traits:
            return "a lost route restarts only a plain pod: docs/pods.md"
        return ""


def parse(text: str) -> Story | Between:
    """A story of either kind. Raises ValueError."""
    return Between.parse(text) if text.split()[:1] == [WORD] else Story.parse(text)


def of_seed(seed: str) -> Story | Between:
    """seed: such as `7` for a story of releases, and `b7` for one between them."""
    number = int(seed.removeprefix(SEED_PREFIX))
    return between_of(number) if seed.startswith(SEED_PREFIX) else story_of(number)


def between_of(seed: int) -> Between:
    dice = random.Random(f"{WORD} {seed}")
    drawn = (_any_story(dice) for _ in range(1000))
    return next(story for story in drawn if not story.why_impossible)


def _any_story(dice: random.Random) -> Between:
    workloads = {
        (Kind.DEPLOYMENT, App.STATELESS): 4,  # side by side; the others stop first
        (Kind.STATEFUL_SET, App.DATABASE): 4,
        (Kind.DEPLOYMENT, App.DATABASE): 1,
    }
    kind, app = draw(dice, workloads)
    shape = Shape(kind, draw(dice, {1: 3, 2: 2}), app, dice.choice(list(Scope)))
    odds = {Trait.STARTUP: 0.5, Trait.LIVENESS: 0.7, Trait.PATIENT: 0.4}
    traits = [trait for trait, chance in odds.items() if dice.random() < chance]
    first = draw(
        dice, {(): 4, (Incident.LATE_DEPENDENCY,): 1.5, (Incident.VERY_LATE_DEPENDENCY,): 0.5}
    )
    upgrades = draw(dice, {(): 4, (Incident.UPGRADE,): 4, (Incident.UPGRADE,) * 2: 0.5})
    events = {Incident.CRASH: 2, Incident.EXIT: 1, Incident.OUT_OF_MEMORY: 2, Incident.HANG: 3}
    events |= {Incident.LOSE_ROUTE: 4, Incident.CRASH_AGENT: 2, Incident.LOAD: 2}
    rest = [draw(dice, events) for _ in range(draw(dice, {1: 1, 2: 2, 3: 1}))]
    # CPU that a pod requests is missing for the other stories.
    sizes = {(): 1, (Trait.GUARANTEED,): 1, (Trait.LARGE,): Incident.LOAD in rest}
    size = draw(dice, sizes) if shape.pods == 1 else ()
    return Between(shape, dice.choice(list(Probe)), (*traits, *size), (*first, *upgrades, *rest))
