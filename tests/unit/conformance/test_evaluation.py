"""Which failed connections the app caused, and which the upgrade."""

import pytest

from tests.conformance import evaluation
from tests.conformance.results import (
    Counts,
    Event,
    LoadReport,
    StopBehaviour,
    StoppedAlone,
    Upgraded,
)
from tests.conformance.server import Kind

FINE = LoadReport({kind: Counts(5, 100, {}) for kind in Kind}, (), 0)
GRACEFUL = StoppedAlone(
    {
        Kind.KEEP_ALIVE: StopBehaviour.CLOSES,
        Kind.WAIT: StopBehaviour.FINISHES,
        Kind.UPLOAD: StopBehaviour.CUTS,
        Kind.SESSION: StopBehaviour.HOLDS,
    },
    {},
    None,
)


def failing(kind: Kind, what: str, age: float) -> LoadReport:
    kinds = {**FINE.kinds, kind: Counts(5, 100, {what: 1})}
    return LoadReport(kinds, (Event(kind, what, 1000.0, age),), 0)


def violations(ordinary: LoadReport = FINE, lame_duck: LoadReport = FINE) -> list[str]:
    return evaluation.violations(list(Kind), 20, GRACEFUL, Upgraded(20, ordinary, lame_duck))


def test_upgrades_without_failures_are_as_promised() -> None:
    assert violations() == []


@pytest.mark.parametrize(
    ("kind", "what", "age", "by_upgrade"),
    [
        (Kind.NEW, "reset", 5.0, True),
        (Kind.NEW, "refused", 0.0, True),
        (Kind.KEEP_ALIVE, "raced", 5.0, False),
        (Kind.KEEP_ALIVE, "raced", 0.1, True),  # the launcher grants each connection a second
        (Kind.KEEP_ALIVE, "timeout", 5.0, True),
        (Kind.WAIT, "reset", 4.0, True),  # the app finishes these
        (Kind.UPLOAD, "reset", 0.9, False),
        (Kind.UPLOAD, "closed", 0.2, True),
        (Kind.WAIT, "status 503", 0.9, False),  # only the app can send it
        (Kind.WAIT, "status 503", 0.2, True),
        (Kind.NEW, "status 503", 5.0, True),
        (Kind.SESSION, "cut", 9.0, False),
        (Kind.SESSION, "cut", 3.0, True),  # the app would have held it until it is killed
    ],
)
def test_app_caused_a_failure_only_if_it_also_fails_without_the_launcher(
    kind: Kind, what: str, age: float, by_upgrade: bool
) -> None:
    assert bool(violations(failing(kind, what, age))) == by_upgrade


@pytest.mark.parametrize("kind", list(Kind))
def test_nothing_may_fail_within_the_lame_duck_time(kind: Kind) -> None:
    assert violations(lame_duck=failing(kind, "cut", 9.0))


@pytest.mark.parametrize(("kind", "fine"), [(Kind.UPLOAD, True), (Kind.WAIT, False)])
def test_kind_without_answers_is_reported_unless_the_app_cuts_it(kind: Kind, fine: bool) -> None:
    unanswered = LoadReport({**FINE.kinds, kind: Counts(5, 0, {})}, (), 0)
    assert (violations(unanswered) == []) == fine


def test_server_that_is_not_hot_capable_is_reported() -> None:
    nothing = LoadReport({}, (), 0)
    seen = Upgraded(0, nothing, nothing, launcher_reason="epoll before bind")
    assert evaluation.violations(list(Kind), 20, GRACEFUL, seen) == [
        "not hot-capable: epoll before bind"
    ]


def test_failed_upgrade_is_reported_with_the_launchers_message() -> None:
    seen = Upgraded(3, FINE, FINE, error="NotReady: it did not listen")
    assert evaluation.violations(list(Kind), 20, GRACEFUL, seen) == ["NotReady: it did not listen"]


def test_behaviours_follow_from_the_ends_of_connections() -> None:
    stopped = 1000.0
    report = LoadReport(
        {
            Kind.KEEP_ALIVE: Counts(2, 2, {}),
            Kind.WAIT: Counts(2, 2, {}),
            Kind.UPLOAD: Counts(2, 0, {"reset": 2}),
            Kind.SESSION: Counts(2, 9, {"cut": 2}),
        },
        (
            Event(Kind.KEEP_ALIVE, "idle closed", stopped + 0.1, 1.0),
            Event(Kind.UPLOAD, "reset", stopped + 2.0, 2.5),
            Event(Kind.SESSION, "cut", stopped + 8.0, 8.5),
        ),
        0,
    )
    seen = evaluation.stopped_alone(report, stopped, None)
    assert seen.behaviours == {
        Kind.KEEP_ALIVE: StopBehaviour.CLOSES,
        Kind.WAIT: StopBehaviour.FINISHES,
        Kind.UPLOAD: StopBehaviour.CUTS,
        Kind.SESSION: StopBehaviour.HOLDS,
    }
    assert seen.seconds[Kind.UPLOAD] == 2.0


def test_connections_that_end_with_a_late_process_are_cut_not_held() -> None:
    report = LoadReport(
        {Kind.SESSION: Counts(1, 9, {"cut": 1})}, (Event(Kind.SESSION, "cut", 1007.9, 8.0),), 0
    )
    assert evaluation.stopped_alone(report, 1000.0, ended=7.9).behaviours == {
        Kind.SESSION: StopBehaviour.CUTS
    }
