"""A simulated cluster with a route of any provider; it applies the patches."""

from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from hotupgrade_api.strategy import Step, Strategy
from hotupgrade_api.traffic_routing import TrafficRouting
from hotupgrade_operator.features.routes.observed_route import ObservedRoute, TrafficView
from hotupgrade_operator.objects.kube.json_patch import Patch
from hotupgrade_operator.release.model.features import CANARY, STABLE
from tests.worlds.image_world import ImageWorld
from tests.worlds.world import GOOD, World, spec, world

Object = dict[str, Any]


def apply(found: Object, patch: Patch) -> None:
    """RFC 6902, as far as it is used: test, add, remove. A test that fails is an AssertionError."""
    for operation in patch.operations:
        keys = [k.replace("~1", "/") for k in operation["path"].split("/")[1:]]
        parent: Any = found
        for key in keys[:-1]:
            parent = parent[int(key)] if isinstance(parent, list) else parent[key]
        at: Any = keys[-1]
        if isinstance(parent, list):
            at = len(parent) if at == "-" else int(at)
        match operation["op"]:
            case "test":
                assert parent[at] == operation["value"], operation
            case "add" if isinstance(parent, list):
                parent.insert(at, operation["value"])
            case "add":
                parent[at] = operation["value"]
            case "remove":
                del parent[at]
    version = int(found["metadata"]["resourceVersion"]) + 1
    found["metadata"]["resourceVersion"] = str(version)


@dataclass
class RoutedWorld(ABC):
    """Checks after each patch that no track has weight and no ready pod, and that the stable one
    always has pods."""

    world: World
    settled: bool = True
    shares: list[int] = field(default_factory=list)

    @abstractmethod
    def routed(self) -> ObservedRoute:
        """What the operator sees."""

    @abstractmethod
    def has_annotation(self) -> bool:
        """Whether the route has original weights in its annotation."""

    @abstractmethod
    def object_of(self, patch: Patch) -> Object:
        """What it changes."""

    @abstractmethod
    def weights(self) -> list[int | None]:
        """Of stable and of canary, as they are written."""

    @abstractmethod
    def revision(self, track: str) -> str | None:
        """None: it selects pods of every one."""

    def reconcile(self) -> None:
        self.look()
        self.world.patched.clear()
        self.world.wait(2)
        self.world.reconcile()
        for patch in self.world.patched:
            apply(self.object_of(patch), patch)
        self.world.run_pods() if isinstance(self.world, ImageWorld) else self.world.finish()
        self.check()

    def look(self) -> None:
        routed = self.routed()
        asked = self.world.seen.spec.traffic_routing is not None
        ours = (routed,) if asked or self.has_annotation() else ()
        settled = (p.name for p in self.world.seen.pods if self.settled)
        view = TrafficView(routed if asked else None, ours, frozenset(settled))
        self.world.observe(routes=view)

    def until(self, check: Callable[[], bool]) -> None:
        for _ in range(100):
            self.reconcile()
            if check():
                return
        raise AssertionError(f"{self.weights()}, {self.world.seen.status}")

    def is_restored(self) -> bool:
        bound = self.revision(STABLE) or self.revision(CANARY)
        return not self.has_annotation() and not bound

    def check(self) -> None:
        weights = dict(zip((STABLE, CANARY), self.weights(), strict=True))
        share = self.canary_share()
        if share not in self.shares[-1:]:
            self.shares.append(share)
        for track in (STABLE, CANARY):
            revision = self.revision(track)
            pods = [
                p for p in self.world.seen.pods if p.ready and revision in (None, p.revision_label)
            ]
            assert pods or (track == CANARY and not weights[track]), (weights, track, revision)

    def canary_share(self) -> int:
        stable, canary = (weight or 0 for weight in self.weights())
        return 100 * canary // (stable + canary) if stable + canary else 0


def upgrading(routing: TrafficRouting, *weights: int, pods: int = 4) -> World:
    """Stable at the image's own program, with the upgrade to GOOD applied."""
    made = world(None, pods)
    made.settle()
    steps = [Step(set_weight=weight) for weight in weights]
    strategy = Strategy(max_concurrent="100%", steps=steps)
    made.apply(spec(GOOD, strategy=strategy, traffic_routing=routing))
    return made
