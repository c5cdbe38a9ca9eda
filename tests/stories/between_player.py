"""Plays a story between releases with an enabled and a plain workload, step by step.

A step ends in a state that lasts: a file keeps a restarted app from finishing its start, and a lost
route stays lost. So the comparison does not depend on which workload is faster.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager

from tests.cluster.api import ApiUnreachable
from tests.e2e.cluster import WAIT_SECONDS, until
from tests.stories import accidents
from tests.stories.between import Between, Incident, Probe
from tests.stories.between_workload import FAILURES_OF_LIVENESS, PERIOD_SECONDS
from tests.stories.cluster_stage import ClusterStage
from tests.stories.comparison import (
    Expected,
    Failed,
    View,
    differences,
    hidden_during_a_start,
)
from tests.stories.judge import Entry, Faults, Rule, data_faults
from tests.stories.player import Played, timeline
from tests.stories.side import Side

# A state must last so long: a probe that fails wrongly has had its effect by then.
REST_SECONDS = PERIOD_SECONDS * (FAILURES_OF_LIVENESS + 1)
POLL_SECONDS, REQUEST_PAUSE_SECONDS = 1.5, 0.25
REQUESTS = {Incident.CRASH: "/exit?2", Incident.EXIT: "/exit?0", Incident.OUT_OF_MEMORY: "/grow"}


class Differs(Exception):
    """Ends the story, because the workloads are no longer in the same state."""

    def __init__(self, faults: Faults) -> None:
        self.faults = faults


class BetweenPlayer:
    def __init__(self, stage: ClusterStage, story: Between, enabled: bool) -> None:
        """enabled: if not, both workloads are plain, which checks the search itself."""
        self._stage, self._story = stage, story
        self._tested, self._plain = Side(stage, story, enabled), Side(stage, story, False)
        self._sides = (self._tested, self._plain)
        self._version = 1
        self._restarts = story.failed_starts  # of the first plain pod
        self._history: set[tuple[str, Entry]] = set()
        self._notes: list[tuple[float, str]] = []

    def play(self) -> Played:
        tested, found, first = self._tested, Faults(), frozenset[str]()
        self._note(f"namespaces {tested.namespace.name}, and plain {self._plain.namespace.name}")
        with tested.namespace.at_end, self._plain.namespace.at_end:
            try:
                self._start()
                first = tested.uids
                for place, incident in enumerate(self._story.incidents):
                    self._note(incident)
                    self._cause(incident, place)
            except Differs as raised:
                found = raised.faults
            except (AssertionError, ApiUnreachable) as raised:
                found = {Rule.PLAYS: str(raised).strip()}
            found |= data_faults(tested.ledger.data())
            log = self._timeline() + (f"\n\n{tested.namespace.diagnostics()}" if found else "")
            return Played(found, len(first & tested.uids), len(tested.ledger.acknowledged), (), log)

    def _start(self) -> None:
        self._each(Side.deploy)
        self._until("the plain pods exist", lambda: self._plain.adopt_pods(keeps_restarts=True))
        self._until("the pods exist", lambda: self._tested.adopt_pods(keeps_restarts=True))
        self._compare("the start", Expected(self._restarts), starts=True)

    def _cause(self, incident: Incident, place: int) -> None:
        # A process that starts from now on must get this value, and one that runs must not.
        self._each(lambda side: side.set_password(f"before-{place}-{incident}"))
        match incident:
            case Incident.UPGRADE:
                self._upgrade()
            case Incident.CRASH | Incident.EXIT | Incident.OUT_OF_MEMORY:
                self._end_app(incident, REQUESTS[incident])
            case Incident.HANG:
                self._end_app(incident, "/hang" + "?closed" * (self._story.probe is Probe.TCP))
            case Incident.LOSE_ROUTE:
                self._lose_route()
            case Incident.CRASH_AGENT:
                self._each(Side.crash_agent)
                self._compare_requests(incident)
                self._compare(incident, Expected(self._restarts))
            case Incident.LOAD:
                self._each(Side.add_load)
                wanted = self._story.shape.pods + 1
                self._compare(incident, Expected(self._restarts, wanted_pods=wanted))

    def _upgrade(self) -> None:
        before, tested = self._tested.uids, self._tested
        self._until("the status is Ready", lambda: tested.serves(self._version))
        self._version += 1
        self._each(lambda side: side.release(self._version))
        self._until("the release ends", lambda: all(s.serves(self._version) for s in self._sides))
        time.sleep(REST_SECONDS)  # the kubelet reports the release's own restarts late
        self._each(lambda side: side.adopt_pods(keeps_restarts=False))
        self._restarts = 0
        if tested.enabled and tested.uids != before:
            raise Differs({Rule.SAME_PODS: "the release was not hot"})
        self._compare("the release", Expected(0))

    def _end_app(self, incident: Incident, request: str) -> None:
        with self._held_start():
            self._each(lambda side: side.tell(request))
            self._restarts += 1
            later = hidden_during_a_start(self._story)
            self._compare(incident, Expected(self._restarts, ready=False), later=later)
        self._compare(f"the recovery from {incident}", Expected(self._restarts))

    def _lose_route(self) -> None:
        with ExitStack() as routes:
            for side in self._sides:
                routes.enter_context(accidents.lost_route(side.first_pod().address))
            is_unnoticed = self._story.probe is Probe.EXEC
            expected = Expected(self._restarts, ready=is_unnoticed, is_reachable=False)
            self._compare(Incident.LOSE_ROUTE, expected)
        self._compare("the route's return", Expected(self._restarts))

    @contextmanager
    def _held_start(self) -> Iterator[None]:
        files = [side.hold_file() for side in self._sides]
        for file in files:
            file.touch()
        yield
        for file in files:
            file.unlink()

    def _compare(
        self,
        after: str,
        expected: Expected,
        *,
        starts: bool = False,
        later: frozenset[Rule] = frozenset(),
    ) -> None:
        """Raises Differs. starts: the pods start, which takes longer than any other step.
        later: not compared."""
        seconds = self._stage.patience + WAIT_SECONDS * starts
        for rest in (0, REST_SECONDS):
            time.sleep(rest)
            plain = self._await(self._plain, expected.is_met, 2 * WAIT_SECONDS)
            assert expected.is_met(plain), f"after {after}, the plain workload shows {plain}"

            def is_same(view: View, plain: View = plain) -> bool:
                return not differences(view, plain, later)

            self._judge(after, self._await(self._tested, is_same, seconds), plain, later)
        self._note(f"the same after {after}: {plain}")
        self._each(Side.remember_readiness)

    def _compare_requests(self, after: str) -> None:
        """From now on, because a pod may be ready again when it is next looked at."""
        successes: dict[Side, list[bool]] = {side: [] for side in self._sides}
        for _ in range(int(REST_SECONDS / REQUEST_PAUSE_SECONDS)):
            self._each(lambda side: successes[side].append(side.request()))
            time.sleep(REQUEST_PAUSE_SECONDS)
        self._judge(after, *(View((), Failed.of(each)) for each in successes.values()))

    def _judge(
        self, after: str, tested: View, plain: View, later: frozenset[Rule] = frozenset()
    ) -> None:
        if found := differences(tested, plain, later):
            self._note(f"different after {after}:\n    {tested}\n    plain: {plain}")
            raise Differs({rule: f"after {after}, {seen}" for rule, seen in found.items()})

    def _await(self, side: Side, accepts: Callable[[View], bool], seconds: float) -> View:
        """The first view that is accepted, or the last one."""
        deadline = time.monotonic() + seconds
        while True:
            view = until("the API server answers", side.view)
            self._read_history()
            if accepts(view) or time.monotonic() > deadline:
                return view
            time.sleep(POLL_SECONDS)

    def _until(self, what: str, check: Callable[[], bool]) -> None:
        until(what, check, self._stage.patience + WAIT_SECONDS)

    def _each(self, act: Callable[[Side], object]) -> None:
        for side in self._sides:
            act(side)

    def _read_history(self) -> None:
        """Often, because that of a stateless pod ends with the pod."""
        for side in self._sides:
            self._history.update((side.namespace.name, each) for each in side.ledger.history())

    def _note(self, text: str) -> None:
        self._notes.append((time.time(), text))

    def _timeline(self) -> str:
        self._read_history()
        own = [(e.at / 1000, f"  {at}/{e.pod}: v{e.version} {e.action}") for at, e in self._history]
        return timeline([*self._notes, *own])
