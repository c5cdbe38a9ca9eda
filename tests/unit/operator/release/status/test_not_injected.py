"""The condition and the Event for a pod without injection."""

from dataclasses import replace

import msgspec

from hotupgrade_operator.features.plan import make_plan
from hotupgrade_operator.release.rollout.outcome.settle import settle
from hotupgrade_operator.release.status.describe import describe
from hotupgrade_operator.release.status.events import events
from hotupgrade_operator.release.wanted.find import find_wanted
from tests.worlds.world import GOOD, NOW, world


def test_reason_becomes_a_condition_and_one_warning_event() -> None:
    w = world(GOOD)
    w.put(
        msgspec.structs.replace(
            w.find("web-1"), injected=False, agent=None, refused="set its command"
        )
    )
    made = make_plan(w.wanted)
    after = describe(settle(w.wanted, made))
    degraded = next(c for c in after.conditions if c.type == "Degraded")
    assert (degraded.status, degraded.reason) == ("True", "NotInjected")
    (event,) = (e for e in events(w.seen, after) if e.reason == "NotInjected")
    assert event.warning
    assert "web-1: set its command" in event.message
    wanted = find_wanted(replace(w.seen, status=after), NOW)
    again = describe(settle(wanted, make_plan(wanted)))
    assert not [e for e in events(wanted.seen, again) if e.reason == "NotInjected"]
