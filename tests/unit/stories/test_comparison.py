"""The comparison finds each difference from a plain workload, and nothing else."""

from dataclasses import replace

import pytest

from tests.stories.between import Between
from tests.stories.comparison import (
    Exit,
    Expected,
    Failed,
    PodView,
    Scaling,
    View,
    differences,
    hidden_during_a_start,
)
from tests.stories.judge import Rule

CRASH = Exit(2, "Error", "v2 exits", "ledger: v2 exits")
SERVING = PodView(answer="v2 SETTING=2 PASSWORD=old")
RESTARTING = PodView(1, 0, CRASH, ready=False, ready_changed=True, is_endpoint=False)
RECOVERED = replace(RESTARTING, ready=True, is_endpoint=True, answer="v2 SETTING=2 PASSWORD=new")


def broken_rules(enabled, plain):
    return set(differences(View((enabled, SERVING)), View((plain, SERVING))))


@pytest.mark.parametrize("pod", [SERVING, RESTARTING, RECOVERED, None])
def test_same_pods_do_not_differ(pod):
    assert not broken_rules(pod, pod)


@pytest.mark.parametrize(
    ("change", "rule"),
    [
        ({"restarts": 0}, Rule.SAME_RESTARTS),
        ({"restarts": 2}, Rule.SAME_RESTARTS),
        ({"other_restarts": 1}, Rule.SAME_RESTARTS),
        ({"last_exit": None}, Rule.SAME_EXIT),
        ({"last_exit": CRASH._replace(code=1)}, Rule.SAME_EXIT),
        ({"last_exit": CRASH._replace(reason="OOMKilled")}, Rule.SAME_EXIT),
        ({"last_exit": CRASH._replace(message="")}, Rule.SAME_EXIT),
        ({"last_exit": CRASH._replace(last_line="")}, Rule.SAME_EXIT),
        ({"ready": False}, Rule.SAME_READINESS),
        ({"ready_changed": False}, Rule.SAME_READINESS),
        ({"is_endpoint": False}, Rule.SAME_ENDPOINTS),
        ({"answer": "v1 SETTING=2 PASSWORD=new"}, Rule.SAME_ANSWERS),
        ({"answer": SERVING.answer}, Rule.SAME_ANSWERS),
    ],
)
def test_each_difference_of_a_pod_breaks_its_rule(change, rule):
    assert broken_rules(replace(RECOVERED, **change), RECOVERED) == {rule}


def test_log_that_the_kubelet_has_removed_excuses_only_the_log():
    removed = replace(RECOVERED, last_exit=CRASH._replace(last_line=None))
    assert not broken_rules(removed, RECOVERED)
    assert not broken_rules(RECOVERED, removed)
    other = replace(RECOVERED, last_exit=CRASH._replace(code=1))
    assert broken_rules(removed, other) == {Rule.SAME_EXIT}


@pytest.mark.parametrize(
    ("shape", "may_hide"),
    [("Image, exec patient", True), ("Image, exec", False), ("Path, exec patient", False)],
)
def test_only_a_hook_that_still_waits_may_hide_a_restart(shape, may_hide):
    later = hidden_during_a_start(Between.parse(f"between StatefulSet 1 database {shape}: crash"))
    hidden = replace(RESTARTING, restarts=0, last_exit=None)
    assert (not differences(View((hidden,)), View((RESTARTING,)), later)) is may_hide
    assert Rule.SAME_READINESS in differences(View((SERVING,)), View((RESTARTING,)), later)


def test_pod_that_is_gone_differs():
    assert broken_rules(None, SERVING) == {Rule.SAME_PODS}


def test_evidence_names_the_first_pod_that_differs_and_both_values():
    flapped = replace(SERVING, ready_changed=True)
    found = differences(View((SERVING, flapped, flapped)), View((SERVING,) * 3))
    assert found == {
        Rule.SAME_READINESS: "pod 1: {'ready': True, 'changed': True}; "
        "plain: {'ready': True, 'changed': False}"
    }


@pytest.mark.parametrize(
    ("enabled", "plain", "differs"),
    [("++++", "++++", False), ("+-++", "--+-", False), ("+++-", "++++", True), ("--", "-+", True)],
)
def test_only_whether_none_some_or_all_requests_fail_counts(enabled, plain, differs):
    views = (View((), Failed.of([each == "+" for each in text])) for text in (enabled, plain))
    assert set(differences(*views)) == ({Rule.SAME_REQUESTS} if differs else set())


@pytest.mark.parametrize(
    ("scaling", "differs"),
    [
        (Scaling(90, 70, 2), False),
        (Scaling(110, 70, 2), False),
        (Scaling(89, 70, 2), True),
        (Scaling(111, 70, 2), True),
        (Scaling(100, 70, 1), True),
        (Scaling(50, 35, 2), False),
        (Scaling(100, 35, 2), True),
        (None, True),
    ],
)
def test_autoscaler_decides_the_same_from_a_reading_within_a_tenth(scaling, differs):
    found = differences(View((), scaling=scaling), View((), scaling=Scaling(100, 70, 2)))
    assert set(found) == ({Rule.SAME_SCALING} if differs else set())


@pytest.mark.parametrize(
    ("expected", "view", "is_met"),
    [
        (Expected(0), View((SERVING, SERVING)), True),
        (Expected(0), View((SERVING, None)), False),
        (Expected(0), View((SERVING, PodView(ready=False))), False),
        (Expected(1), View((SERVING,)), False),
        (Expected(1, ready=False), View((RESTARTING, SERVING)), True),
        (Expected(1, ready=False), View((RESTARTING, SERVING), Failed.SOME), False),
        (Expected(1, ready=False), View((replace(RESTARTING, is_endpoint=True), SERVING)), False),
        (Expected(1, ready=False), View((RESTARTING,), Failed.ALL), True),
        (Expected(0, is_reachable=False), View((PodView(), SERVING), Failed.SOME), True),
        (Expected(0, is_reachable=False), View((SERVING, SERVING), Failed.SOME), False),
        (Expected(0, wanted_pods=2), View((SERVING,)), False),
        (Expected(0, wanted_pods=2), View((SERVING,), scaling=Scaling(100, 70, 2)), True),
    ],
)
def test_plain_workload_is_at_rest_when_its_endpoints_and_requests_follow(expected, view, is_met):
    assert expected.is_met(view) is is_met
