"""Causes a story's mishaps. The leader's writes are counted, with its commands for agents."""

from hotupgrade_api import clock
from tests.simulation.loop import later
from tests.stories.story import Mishap

LASTS_SECONDS = 15  # stale watches and slow agents
MOST_WATCH_LAG, MOST_AGENT_LAG = 6.0, 7.0  # a request and its answer can exceed the operator's 10 s
TWO_LEADERS_SECONDS = 5


class Mishaps:
    """writes: since `begin`."""

    def __init__(self, world):
        self._world, self._dice = world, world.timing.dice
        self._planned, self.writes = [], 0
        self._due = []  # those that wait for their occasion
        self._until, self._lags = {}, {}

    def begin(self, planned):
        self._planned, self.writes = planned, 0

    def before_write(self, leader):
        if leader.is_dead:
            return
        self.writes += 1
        for mishap in (mishap for mishap, write in self._planned if write == self.writes):
            self._world.note(f"{mishap}, at write {self.writes}")
            self._cause(mishap, leader)

    def after_write(self, leader):
        if self._happens(Mishap.KILL_AFTER_WRITE):
            self._world.operator.kill_leader(leader)

    def answers_with_error(self):
        return self._happens(Mishap.FALSE_ERROR)

    def misses_webhook(self):
        return self._happens(Mishap.MISS_WEBHOOK)

    def loses_answer(self):
        return self._happens(Mishap.LOSE_ANSWER)

    def watch_lag(self, leader, plural):
        if not self._lasts(Mishap.STALE_WATCHES):
            return 0.0
        if (key := (leader, plural)) not in self._lags:
            self._lags[key] = self._dice.choice((0.0, self._dice.uniform(0, MOST_WATCH_LAG)))
        return self._lags[key]

    def agent_lag(self):
        return self._dice.uniform(0, MOST_AGENT_LAG) if self._lasts(Mishap.SLOW_AGENTS) else 0.0

    def _cause(self, mishap, leader):
        operator = self._world.operator
        if mishap is Mishap.KILL_BEFORE_WRITE:
            operator.kill_leader(leader)
        elif mishap is Mishap.TWO_LEADERS:
            for former in operator.leaders:  # the writer may have lost the Lease already
                later(TWO_LEADERS_SECONDS, operator.kill_leader, former)
            operator.start_leader()
        elif mishap is Mishap.REFUSE_REVISIONS:
            self._world.server.admission.guards_revisions = True
        elif mishap in (Mishap.STALE_WATCHES, Mishap.SLOW_AGENTS):
            self._until[mishap] = clock.monotonic() + LASTS_SECONDS
        else:
            self._due.append(mishap)

    def _happens(self, mishap):
        if is_due := mishap in self._due:
            self._due.remove(mishap)
        return is_due

    def _lasts(self, mishap):
        return clock.monotonic() < self._until.get(mishap, 0)
