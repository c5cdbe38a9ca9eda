"""The judge finds each kind of fault, and accepts what Kubernetes does too."""

import pytest

from tests.stories.judge import (
    Answer,
    Check,
    Data,
    Entry,
    Goal,
    Observed,
    Rollback,
    Rule,
    Verdict,
    faults,
    verdict,
)
from tests.stories.story import Event, Flaw, Story

DATABASE = "StatefulSet 2 database Image: good set +0 evict"
RECREATED = "Deployment 1 database Path: good"
EVICTED = f"{RECREATED} set +0 evict"
STATELESS = "Deployment 2 stateless Path: fails-once"
OLD, NEW, UNEDITED = Answer(1, 1), Answer(2, 1), Answer(2, 0)
KILLED = frozenset({Event.KILL_APP})
STATUS, END = Rule.TRUE_EXIT_STATUS, Rule.ENDS_WELL


def broken_rules(story, **observed):
    return set(faults(Story.parse(story), Observed(**observed)))


def history(text):
    entries = enumerate(map(str.split, text.split(",")))
    return tuple(Entry(at, pod, int(version), action) for at, (pod, version, action) in entries)


@pytest.mark.parametrize(
    ("story", "volumes", "rules"),
    [
        (DATABASE, ["a 1 opens, a 2 opens, a 2 fails, a 2 opens", "b 1 opens"], set()),
        (DATABASE, ["a 1 opens, a 2 opens, a 2 fails, a 1 opens"], {Rule.NO_OLD_VERSION}),
        (DATABASE, ["a 1 opens, a 2 collides, a 1 opens"], {Rule.ONE_WRITER}),
        (RECREATED, ["a 1 opens, b 2 collides"], {Rule.ONE_WRITER}),
        (EVICTED, ["a 1 opens, b 1 collides"], set()),
        (EVICTED, ["a 1 opens, a 2 collides"], {Rule.ONE_WRITER}),
        (EVICTED, ["a 2 opens, b 1 opens"], {Rule.NO_OLD_VERSION}),
    ],
)
def test_each_volume_has_one_writer_and_no_older_version(story, volumes, rules):
    assert broken_rules(story, data=(Data(tuple(map(history, volumes))),)) == rules


@pytest.mark.parametrize(
    ("volume", "rules"),
    [
        ("a 2 opens, a 3 opens, a 2 opens, a 3 opens, a 2 opens", set()),
        ("a 3 opens, a 2 opens", {Rule.NO_OLD_VERSION}),
        ("a 2 opens, a 3 opens, a 1 opens", {Rule.NO_OLD_VERSION}),
    ],
    ids=["afterwards", "before", "too-far"],
)
def test_rollback_allows_only_the_version_before_and_only_afterwards(volume, rules):
    data, rollbacks = (Data((history(volume),)),), (Rollback(at=2, version=3),)
    assert broken_rules(DATABASE, data=data, rollbacks=rollbacks) == rules


def test_only_acknowledged_writes_must_be_stored():
    whole, restored = (Data((), frozenset("ab"), frozenset(rows)) for rows in ("abc", "ac"))
    assert broken_rules(DATABASE, data=(whole,)) == set()
    assert broken_rules(DATABASE, data=(whole, restored)) == {Rule.NO_LOST_WRITE}


@pytest.mark.parametrize(
    ("story", "flaw", "status", "answers", "rules"),
    [
        (DATABASE, Flaw.GOOD, 0, (NEW, NEW), set()),
        (DATABASE, Flaw.FAILS_ONCE, 1, (NEW, NEW), {STATUS}),
        (DATABASE, Flaw.GOOD, 1, (NEW, None), {END}),
        (DATABASE, Flaw.GOOD, 0, (NEW,), {END, STATUS}),
        (DATABASE, Flaw.GOOD, 0, (NEW, UNEDITED), {END, STATUS}),
        (DATABASE, Flaw.FAILS_ONCE, 1, (OLD, OLD), {END}),
        (STATELESS, Flaw.FAILS_ONCE, 1, (OLD, OLD), set()),
        (STATELESS, Flaw.FAILS_ONCE, 0, (OLD, OLD), {STATUS}),
        (STATELESS, Flaw.FAILS_ONCE, 1, (OLD, NEW), {END}),
        (STATELESS, Flaw.GOOD, 1, (OLD, OLD), {END}),
    ],
)
def test_in_the_end_every_pod_serves_and_the_status_says_so(story, flaw, status, answers, rules):
    check = Check(Goal(NEW, 2, flaw), status, answers, is_final=True, events=KILLED)
    assert broken_rules(story, checks=(check,)) == rules


@pytest.mark.parametrize(
    ("story", "goal", "status", "rules"),
    [
        (STATELESS, Goal(OLD, 2, Flaw.FAILS_ONCE, served=NEW.version), 1, set()),
        (STATELESS, Goal(OLD, 2, Flaw.FAILS_ONCE, served=NEW.version), 0, {STATUS}),
        (STATELESS, Goal(OLD, 2, Flaw.FAILS_ONCE), 1, {END}),
        (STATELESS, Goal(OLD, 2, Flaw.GOOD, served=NEW.version), 1, {END}),
        (DATABASE, Goal(OLD, 2, Flaw.FAILS_ONCE, served=NEW.version), 1, {END}),
    ],
)
def test_undone_version_may_return_only_if_the_undo_fails(story, goal, status, rules):
    check = Check(goal, status, (NEW, NEW), is_final=True)
    assert broken_rules(story, checks=(check,)) == rules


@pytest.mark.parametrize(
    ("flaw", "events", "status", "answers", "is_true"),
    [
        (Flaw.GOOD, frozenset(), 0, (NEW, NEW), True),
        (Flaw.GOOD, frozenset(), 0, (NEW, None), False),
        (Flaw.GOOD, KILLED, 0, (NEW, None), True),
        (Flaw.GOOD, KILLED, 0, (NEW, OLD), False),
        (Flaw.SLOW, frozenset(), 1, (OLD, None), False),
        (Flaw.SLOW, KILLED, 1, (OLD, None), True),
        (Flaw.FAILS_ONCE, frozenset(), 1, (OLD, None), True),
        (Flaw.BROKEN, KILLED, 0, (None, None), False),
        (Flaw.BROKEN, frozenset(), 1, (OLD, None), True),
    ],
)
def test_pipeline_gets_the_truth_during_a_release(flaw, events, status, answers, is_true):
    check = Check(Goal(NEW, 2, flaw), status, answers, events=events)
    assert broken_rules(DATABASE, checks=(check,)) == (set() if is_true else {STATUS})


def test_refused_step_is_a_fault():
    assert broken_rules(DATABASE, error="the pod is invalid") == {Rule.PLAYS}


@pytest.mark.parametrize(
    ("found", "plain", "expected"),
    [
        ([], [], Verdict.PASSED),
        ([END], [], Verdict.FAILED),
        ([END], [END, STATUS], Verdict.AS_KUBERNETES),
        ([END, Rule.NO_LOST_WRITE], [END], Verdict.FAILED),
        ([Rule.PLAYS], [Rule.PLAYS], Verdict.FAILED),
    ],
)
def test_plain_kubernetes_excuses_only_the_rules_that_it_breaks_too(found, plain, expected):
    assert verdict(dict.fromkeys(found, ""), dict.fromkeys(plain, "")) is expected
