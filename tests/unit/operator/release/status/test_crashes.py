"""What the status says about a crash, and about an app that is down."""

from dataclasses import replace

import msgspec

from hotupgrade_operator.features.plan import make_plan
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.status.failure import outage
from hotupgrade_operator.release.status.render import render
from hotupgrade_operator.release.wanted.find import find_wanted
from tests.worlds.world import GOOD, World, world

EXITS = "container web keeps exiting: exit status 126: cannot run the app: exec format error"


def crash(w: World, name: str) -> None:
    w.stop_launcher(name, crash_looping=True)
    w.put(msgspec.structs.replace(w.find(name), start_problem=EXITS))


def test_crashing_pod_is_reported_with_its_cause_and_not_as_unreachable() -> None:
    w = world(GOOD)
    w.settle()
    crash(w, "web-1")
    w.reconcile()
    assert w.condition("Degraded") == ("True", "ProcessExited")
    assert w.message("Degraded") == f"web-1: {EXITS}"
    assert [(p.reason, p.message) for p in w.seen.status.failed_pods] == [("ProcessExited", EXITS)]


def test_app_is_not_down_while_its_pods_without_the_label_serve() -> None:
    w = world(None, 1)
    w.settle()
    w.stop_launcher("web-0")

    def with_ready_pods(count: int) -> None:
        workload = Workload(rolling=True, replicas=2, created_pods=3, ready_pods=count)
        seen = replace(w.seen, workload=workload, unreadable="spec.command is missing")
        wanted = find_wanted(seen, w.now)
        w.write(render(wanted, make_plan(wanted, w.now), w.now))

    with_ready_pods(2)
    assert w.condition("Stalled")[0] == "True"
    assert w.condition("Available") == ("True", "OtherPodsReady")
    assert "is down" not in w.message("Ready") + outage("web", w.seen.status, False)
    with_ready_pods(0)
    assert w.message("Ready").startswith("web is down: ")
