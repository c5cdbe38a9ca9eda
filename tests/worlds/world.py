"""A simulated cluster with one HotUpgrade: plans are made and carried out, step by step."""

import json
from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import Any

import msgspec

from hotupgrade_api.artifact import Artifact
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_api.wire import all_fields
from hotupgrade_demo.object_store import merge
from hotupgrade_operator.controller.idle import POLL_SECONDS, nothing_to_do
from hotupgrade_operator.features.autoscalers.holding import with_held_autoscalers
from hotupgrade_operator.features.plan import make_plan
from hotupgrade_operator.objects.kube.json_patch import Patch
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.model.actions import (
    Action,
    AttachPods,
    DeleteStuckPod,
    HoldAutoscaler,
    MoveTraffic,
    PodAction,
    ReleaseAutoscaler,
    ReleaseWorkload,
    ReplacePods,
    ReplaceUninjectedPods,
    ReportHold,
    StartRollingUpdate,
    StoreVersion,
)
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.rollout import plan
from hotupgrade_operator.release.rollout.outcome.settle import settle
from hotupgrade_operator.release.status.describe import describe
from tests.worlds.examples import BAD, GOOD, NOW, pod, spec
from tests.worlds.simulated_agents import SimulatedAgents
from tests.worlds.simulated_workload import SimulatedWorkload

__all__ = ["BAD", "GOOD", "NOW", "World", "pod", "spec", "world"]


@dataclass
class World(SimulatedAgents, SimulatedWorkload):
    most_at_once: int = 0  # upgrades
    patched: list[Patch] = field(default_factory=list)
    stored: dict[str, Any] = field(default_factory=dict)  # the status in the API server
    stored_for: set[str] = field(default_factory=set)  # pods whose successor gets the version
    writes: int = 0  # of the status

    def decide(self) -> plan.Plan:
        """Makes a plan and writes the status, like an operator that ends before it acts."""
        wanted = self.planned = self.wanted
        made = make_plan(wanted, self.views)
        made = with_held_autoscalers(wanted, self.views.autoscalers, made)
        self.write(describe(settle(wanted, made)))
        return made

    def reconcile(self) -> plan.Plan:
        made = self.decide()
        for action in made.actions:
            self.carry_out(action)
        running = sum(1 for p in self.seen.pods if self.running(p))
        self.most_at_once = max(self.most_at_once, running)
        return made

    def settle(self) -> None:
        for _ in range(50):
            before = self.seen, self.now
            made = self.reconcile()
            self.finish()
            if not made.actions and (self.seen, self.now) == before:
                break
        self.reconcile()

    def write(self, after: HotUpgradeStatus) -> None:
        """With a merge patch, and only after a change, as the operator does."""
        if after == self.seen.status:
            return
        self.writes += 1
        self.stored = merge(self.stored, json.loads(msgspec.json.encode(all_fields(after))))
        self.seen = replace(self.seen, status=msgspec.convert(self.stored, HotUpgradeStatus))

    def carry_out(self, action: Action) -> None:  # noqa: PLR0912  (one for each kind)
        match action:
            case MoveTraffic():
                self.patched.append(action.patch)
            case ReleaseWorkload():
                self.release(upgraded=action.upgraded)
            case ReportHold():
                self.change_hold(
                    state=action.hold.state,
                    failure=action.hold.failure,
                    replaced=action.hold.replaced,
                    is_guarded=action.hold.is_guarded,
                )
            case StoreVersion():
                self.store(action)
            case ReplacePods() if not self.seen.workload.held:
                pass  # the same plan has ended the hold
            case ReplacePods() if (
                self.seen.workload.hold.replaced == 0
                and action.pods
                and self.wanted.delivery.keeps_data
            ):
                self.recreate(action.pods)
            case ReplacePods():
                self.replace_in_step(action)
            case ReplaceUninjectedPods():
                self.replace_missed(action)
            case DeleteStuckPod():
                self.replace_pod(action.pod)
            case AttachPods():
                self.attach(action)
            case HoldAutoscaler() | ReleaseAutoscaler():
                pass  # see AutoscaledWorld
            case StartRollingUpdate():
                self.start_rolling_update(action.token)
            case _ if isinstance(action, PodAction) and all(
                each.uid != action.pod.uid for each in self.seen.pods
            ):
                pass  # the same plan has deleted it, and its successor refuses the command
            case _:
                self.command(action)

    def store(self, action: StoreVersion) -> None:
        self.stored_for |= {*action.pods}
        if action.in_hold:
            self.change_hold(touched=action.touched)
        else:
            self.change_workload(data_version=action.named)

    def recreate(self, pods) -> None:
        """As a StatefulSet does, from its template."""
        for old in pods:
            self.created_pods += 1
            made = pod(old.name, self.seen.workload.app("").image)
            uid, created = f"uid-new-{self.created_pods}", format_time(self.now)
            self.put(msgspec.structs.replace(made, uid=uid, created=created, revision_label=""))
        self.allow_stop_first()

    def replace_pod(self, old) -> None:
        stops_first = any(each.record.stop_first for each in self.seen.pods)
        super().replace_pod(old)
        if stops_first:
            self.allow_stop_first()

    def apply(self, wanted: HotUpgradeSpec) -> None:
        self.seen = replace(self.seen, spec=wanted, generation=self.seen.generation + 1)

    def lose_status(self, **changes: object) -> None:
        """changes: of the observation, such as the UID of a HotUpgrade that was created again."""
        self.stored, self.seen = {}, replace(self.seen, status=HotUpgradeStatus(), **changes)

    def observe(self, **views: object) -> None:
        """views: what the features see from now on."""
        self.views = replace(self.views, **views)

    def request(self, text: str) -> None:
        self.seen = replace(self.seen, request=text)

    def wait(self, seconds: float) -> None:
        self.now += timedelta(seconds=seconds)

    def message(self, kind: str) -> str:
        return next(c.message for c in self.seen.status.conditions if c.type == kind)

    def condition(self, kind: str) -> tuple[str, str]:
        found = next(c for c in self.seen.status.conditions if c.type == kind)
        return found.status, found.reason


class Leader:
    """Reconciles a world for as long as only its nodes and agents change it. Like the operator, it
    waits after a reconcile with nothing to do, until something changes or its next look is due."""

    def __init__(self, led: World) -> None:
        self._world, self._idle, self._due = led, None, led.now

    def reconcile_if_due(self) -> None:
        w = self._world
        before = w.seen, w.views
        if before == self._idle and w.now < self._due:
            return
        made = w.reconcile()
        is_idle = nothing_to_do(w.planned, made, w.seen.status, w.now)
        self._idle = before if is_idle else None
        self._due = w.now + timedelta(seconds=POLL_SECONDS)


def world(artifact: Artifact | None, pods: int = 4, **more: object) -> World:
    seen = Observation(
        namespace="default",
        name="web",
        uid="u",
        generation=1,
        spec=spec(artifact, **more),
        status=HotUpgradeStatus(),
        trust="t",
        pods=tuple(pod(f"web-{n}") for n in range(pods)),
    )
    return World(seen)
