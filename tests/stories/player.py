"""Plays one story in a namespace of its own, with or without hotupgrade."""

import itertools
import sys
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TypeVar

from hotupgrade_api.pod_layout import AGENT_CONTAINER
from hotupgrade_api.resource import LABEL_HELD
from tests.cluster.api import ApiUnreachable
from tests.cluster.node import SHORT_BACK_OFF
from tests.e2e import neighbours
from tests.e2e.cluster import WAIT_SECONDS, Cluster, Object, until
from tests.e2e.commands import run
from tests.e2e.ledger import MIGRATION, NAME, Ledger, LedgerImages, hot_upgrade, workload
from tests.e2e.namespace import RESTRICTED, Namespace
from tests.e2e.node import processes_in, processes_of
from tests.e2e.pod import Pod
from tests.e2e.resource_metrics import Usages
from tests.stories import accidents
from tests.stories.judge import Answer, Answers, Check, Entry, Faults, Goal, Observed, faults
from tests.stories.story import Event, Flaw, Kind, Moment, Neighbour, Release, Story

T = TypeVar("T")

NUMBERS = itertools.count(1)
PLUGIN = Path(sys.executable).with_name("kubectl-hotupgrade")
ACTIONS = {
    Moment.STOPPING: "stops",
    Moment.STARTING: "opens",
    Moment.FAILED: "fails",
    Moment.SERVING: "serves",
}
POLL_SECONDS = 0.15  # for a moment; well below a step of the ledger
BROKEN_SECONDS = 3  # a pipeline waits so long for a version that cannot arrive
LAST_CHECK_SECONDS = 20
KUBELET_START_SECONDS = 20  # within this time, a new kubelet may report a ready pod as unready
VERY_SLOW_SECONDS = 140  # two starts


@dataclass(frozen=True)
class Stage:
    """patience: the seconds in which a release must arrive. kubelet_kills: when any story has
    killed the kubelet, which all of them share. usage: what autoscalers are told."""

    cluster: Cluster
    images: LedgerImages
    patience: float = WAIT_SECONDS
    kubelet_kills: list[float] = field(default_factory=list)
    usage: Usages = field(default_factory=dict)


@dataclass(frozen=True)
class Played:
    """kept: the pods that have lived through the whole story. missed: did not come in time."""

    faults: Faults
    kept: int
    writes: int
    missed: tuple[Moment, ...]
    log: str


class Player:
    def __init__(self, stage: Stage, story: Story, enabled: bool) -> None:
        self._stage, self._cluster, self._story = stage, stage.cluster, story
        self._enabled = enabled  # the workload has a HotUpgrade now
        self._goal = Goal(Answer(1), story.shape.pods)
        self._ledgers: list[Ledger] = []  # a restore adds one
        self._checks: list[Check] = []
        self._history: set[Entry] = set()
        self._killed: set[str] = set()  # IDs of containers
        self._missed: tuple[Moment, ...] = ()
        self._notes: list[tuple[float, str]] = []

    @property
    def _ledger(self) -> Ledger:
        return self._ledgers[-1]

    @property
    def _namespace(self) -> Namespace:
        return self._ledger.namespace

    def play(self) -> Played:
        """Ends after the first release with a fault."""
        first, error = set[str](), ""
        self._add_namespace()
        try:
            self._add_neighbours()
            self._deploy()
            first = {pod.uid for pod in self._namespace.pods(NAME)}
            for release in self._story.releases:
                if not self._faults():
                    self._play(release)
        except (AssertionError, ApiUnreachable) as raised:
            error = str(raised).strip()
        try:
            found = self._faults(error)
            kept = first & {pod.uid for pod in self._namespace.pods(NAME)}
            log = self._timeline() + (f"\n\n{self._namespace.diagnostics()}" if found else "")
            return Played(found, len(kept), len(self._ledger.acknowledged), self._missed, log)
        finally:
            self._namespace.at_end.close()

    def _faults(self, error: str = "") -> Faults:
        data = tuple(each.data() for each in self._ledgers)
        return faults(self._story, Observed(data, tuple(self._checks), error))

    def _add_namespace(self) -> None:
        namespace = new_namespace(self._cluster)
        self._ledgers.append(Ledger(namespace, self._story.shape))
        self._note(f"namespace {namespace.name}")

    def _add_neighbours(self) -> None:
        story, namespace = self._story, self._namespace
        if Neighbour.QUOTA in story.shape.neighbours:
            # Without room for a check's pod, a pod gets an ephemeral container: docs/backup.md.
            pods = story.most_pods * (1 + (Event.RESTORE in story.events))
            neighbours.quota(namespace, {"pods": str(pods), "requests.memory": "8Gi"})
        if Neighbour.WEBHOOK in story.shape.neighbours:
            neighbours.monitoring(namespace)
            neighbours.image_verification(namespace)

    def _deploy(self) -> None:
        shape, namespace = self._story.shape, self._namespace
        if self._enabled:
            namespace.create(hot_upgrade(shape))
            until("the operator answers", lambda: namespace.conditions(NAME))
        namespace.create(workload(shape, self._stage.images.get(1), self._enabled))

        def serves() -> bool:
            # A pod has no agent if another story has just killed the operator.
            injected = (
                p for p in self._pods() if AGENT_CONTAINER in accidents.running_containers(p)
            )
            has_agents = all(Pod.of(each).revision for each in injected)
            has_writes = bool(self._ledger.acknowledged) or not shape.has_data
            return has_agents and has_writes and bool(self._final_answers())

        until("the first version serves", serves, 2 * WAIT_SECONDS)

    def _play(self, release: Release) -> None:
        if release.moment is Moment.BEFORE:
            self._cause_events(release)
        earlier = self._read_history()
        if Event.RELEASE in release.events:  # a push would miss the moment
            self._stage.images.get(self._goal.answer.version + 2)
        self._set_image(release.flaw)
        if release.moment not in (Moment.BEFORE, Moment.DONE):
            self._await(release.moment, earlier)
            self._cause_events(release)
        events = frozenset() if release.moment is Moment.DONE else release.events
        if self._goal.flaw.needs_fix:
            self._await(Moment.FAILED, earlier)
            self._checks.append(self._check(BROKEN_SECONDS))
            self._fix()
        if release.flaw.needs_fix:
            self._replace_stuck_pods()
        self._await_end(events)
        if release.moment is Moment.DONE and not self._faults():
            self._cause_events(release)
            self._await_end(release.events)

    # What a user does.

    def _set_image(self, flaw: Flaw) -> None:
        answer = self._goal.answer._replace(version=self._goal.answer.version + 1)
        self._ledger.change_containers(image=self._stage.images.get(answer.version, flaw))
        self._goal = replace(self._goal, answer=answer, flaw=flaw)
        self._note(f"set image v{answer.version}, {flaw}")

    def _edit(self, *more: str) -> None:
        answer = self._goal.answer._replace(setting=self._goal.answer.setting + 1)
        env = [{"name": name, "value": str(answer.setting)} for name in ("SETTING", *more)]
        self._ledger.change_containers(env=env)
        self._goal = replace(self._goal, answer=answer)

    def _fix(self) -> None:
        self._note("fix")
        if self._goal.flaw is Flaw.BROKEN:
            self._set_image(Flaw.GOOD)
        else:
            self._edit(f"KEY_{self._goal.answer.version}")
            self._goal = replace(self._goal, flaw=Flaw.GOOD)
            if self._enabled and not self._story.shape.has_data:  # it may have been rolled back
                self._namespace.request(NAME, "retry")

    def _scale(self, pods: int) -> None:
        self._ledger.provide_volumes(pods)
        self._ledger.change(replicas=pods)
        self._goal = replace(self._goal, pods=pods)

    def _replace_stuck_pods(self) -> None:
        """A StatefulSet waits for its broken pod until a person deletes it ("Forced rollback" in
        the manual of Kubernetes). hotupgrade gets that help only in an ordinary rolling update."""
        if self._story.shape.kind is not Kind.STATEFUL_SET:
            return

        def is_fixed() -> bool:
            found = self._namespace.get("statefulset", NAME)
            if found["status"].get("observedGeneration") != found["metadata"]["generation"]:
                return False
            is_held = LABEL_HELD in found["metadata"].get("labels", {})
            for raw in () if is_held else self._pods():
                pod, revision = Pod.of(raw), raw["metadata"]["labels"]["controller-revision-hash"]
                is_stuck = pod.restarts and not (pod.ready or pod.terminating)
                if is_stuck and revision != found["status"]["updateRevision"]:
                    self._note(f"a person deletes {pod.name}")
                    self._cluster.evict(self._namespace.name, pod.name)
            return self._goal.is_met(self._ledger.answers())

        _wait(is_fixed, self._patience())

    # Events.

    def _cause_events(self, release: Release) -> None:
        for seconds, event in release.steps:
            time.sleep(seconds)
            self._note(event)
            self._cause(event)

    def _cause(self, event: Event) -> None:
        pods = self._goal.pods
        match event:
            case Event.KILL_KUBELET:
                self._stage.kubelet_kills.append(time.monotonic())
                self._cluster.layout.back_off.write_text(f"{SHORT_BACK_OFF}\n")
            case Event.KILL_OPERATOR:
                if self._enabled:
                    self._note(f"killed {accidents.kill_operator(self._cluster)} processes")
            case Event.SCALE_UP:
                self._scale(pods + 1)
            case Event.SCALE_DOWN:
                self._scale(max(pods - 1, 1))
            case Event.SCALE_TO_ZERO:
                self._scale(0)
                until("no pod is left", lambda: not self._namespace.pods(NAME), self._patience())
                self._scale(pods)
            case Event.EDIT:
                self._edit()
            case Event.RELEASE:
                self._set_image(Flaw.GOOD)
            case Event.RESTORE:
                with self._namespace.at_end:
                    self._add_namespace()
                    self._add_neighbours()
                    accidents.restore(*self._ledgers[-2:])
            case Event.DELETE_HOTUPGRADE:
                if self._enabled:
                    self._cluster.delete_all("hotupgrade", self._namespace.name)
                self._enabled = False
            case _:
                self._cause_in_pod(event, until("a pod", self._last_active_pod))

    def _cause_in_pod(self, event: Event, raw: Object) -> None:
        pod, running = Pod.of(raw), accidents.running_containers(raw)
        if event is Event.EVICT:
            self._cluster.evict(self._namespace.name, pod.name)
            return
        if event is Event.KILL_MIGRATION:  # the kubelet reports so short a container too late
            count = accidents.kill(processes_of(pod.uid, MIGRATION))
        elif event in (Event.LOSE_SANDBOX, Event.REBOOT):
            count = accidents.lose_sandbox(self._cluster, raw, event is Event.REBOOT)
            self._killed.update(running.values())
        else:
            twin = [each["name"] for each in raw["spec"]["containers"] if each["name"] != NAME]
            names = {Event.KILL_APP: [NAME], Event.KILL_AGENT: [AGENT_CONTAINER]}.get(event, twin)
            ids = [each for name in names for each in accidents.container_ids(pod.uid, name)]
            count = accidents.kill([process for each in ids for process in processes_in(each)])
            self._killed.update(ids if count else ())
        self._note(f"killed {count} processes of {pod.name}")

    # Observations.

    def _pods(self) -> list[Object]:
        return self._cluster.list("pod", self._namespace.name, f"app={NAME}")

    def _last_active_pod(self) -> Object | None:
        last = {entry.pod: entry.at for entry in sorted(self._read_history())}
        return max(self._pods(), key=lambda pod: last.get(pod["metadata"]["name"], 0), default=None)

    def _read_history(self) -> frozenset[Entry]:
        self._history.update(self._ledger.history())
        return frozenset(self._history)

    def _await(self, moment: Moment, earlier: frozenset[Entry]) -> None:
        """Goes on if it does not come: an event may have ended the try before it failed."""
        if moment is Moment.SET:
            return
        deadline = time.monotonic() + self._patience()
        while time.monotonic() < deadline:
            new = self._read_history() - earlier
            versions = {entry.version for entry in new if entry.action == ACTIONS[moment]}
            if self._goal.answer.version in versions or (versions and moment is Moment.STOPPING):
                return
            time.sleep(POLL_SECONDS)
        self._note(f"the moment `{moment}` has not come")
        self._missed += (moment,)

    def _await_end(self, events: frozenset[Event]) -> None:
        deadline = time.monotonic() + self._patience()
        first = self._check(self._patience())
        if any(at > time.monotonic() - KUBELET_START_SECONDS for at in self._stage.kubelet_kills):
            events |= {Event.KILL_KUBELET}
        first = replace(first, events=events)
        if first.exit_status == 0 or time.monotonic() < deadline:  # a timeout claims nothing
            self._checks.append(first)
        answers = _wait(self._final_answers, deadline - time.monotonic())
        if answers and first.exit_status == 0:  # saves a start of the command
            last = replace(first, answers=answers)
        else:
            last = self._check(LAST_CHECK_SECONDS)
        self._checks.append(replace(last, is_final=True))

    def _final_answers(self) -> Answers | None:
        answers = self._ledger.answers()
        return answers if self._has_ended(answers) else None

    def _has_ended(self, answers: Answers) -> bool:
        running = {i for pod in self._pods() for i in accidents.running_containers(pod).values()}
        if running & self._killed:  # the pod's readiness is out of date
            return False
        if not self._enabled:
            return self._goal.is_met(answers)
        true = {k for k, each in self._namespace.conditions(NAME).items() if each.status == "True"}
        if self._goal.is_rightly_rejected(self._story.shape, answers):
            return "Stalled" in true and "Reconciling" not in true
        return "Ready" in true and self._goal.is_met(answers)

    def _check(self, seconds: float) -> Check:
        """Waits as a pipeline does."""
        if self._enabled:
            command = (PLUGIN, "status", NAME, "--wait", f"--timeout={seconds:.0f}")
        else:
            kind = self._story.shape.kind
            command = ("kubectl", "rollout", "status", kind, NAME, f"--timeout={seconds:.0f}s")
        done = run(self._namespace, *command, seconds=seconds + WAIT_SECONDS)
        check = Check(self._goal, done.returncode, self._ledger.answers())
        said = (done.stderr or done.stdout.strip().rpartition("\n")[2]).strip()
        self._note(f"exit status {done.returncode} with {list(check.answers)}: {said}")
        return check

    def _patience(self) -> float:
        is_very_slow = any(each.flaw is Flaw.VERY_SLOW for each in self._story.releases)
        return self._stage.patience + VERY_SLOW_SECONDS * is_very_slow * max(self._goal.pods, 1)

    def _note(self, text: str) -> None:
        self._notes.append((time.time(), text))

    def _timeline(self) -> str:
        own = [(e.at / 1000, f"  {e.pod}: v{e.version} {e.action}") for e in self._read_history()]
        return timeline([*self._notes, *own])


def new_namespace(cluster: Cluster) -> Namespace:
    """Closing its `at_end` deletes it."""
    namespace = Namespace(cluster, f"story-{next(NUMBERS)}")
    cluster.create_namespace(namespace.name, RESTRICTED)
    namespace.at_end.callback(cluster.delete_namespace, namespace.name)
    return namespace


def timeline(notes: Iterable[tuple[float, str]]) -> str:
    """notes: each with its Unix time."""
    lines = sorted(notes)
    return "\n".join(f"{at - lines[0][0]:6.1f} s  {text}" for at, text in lines)


def _wait(check: Callable[[], T | None], seconds: float) -> T | None:
    """None after a timeout. The judge decides what that means."""
    with suppress(AssertionError):
        return until("", check, seconds)
    return None
