"""The order in which the actions of a plan run."""

from dataclasses import replace
from typing import get_args

import msgspec
import pytest

from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.stop_first import Permit
from hotupgrade_operator.objects.records.hold import FREE
from hotupgrade_operator.release.model.actions import (
    Adopt,
    CheckImage,
    DeleteStuckPod,
    HoldAutoscaler,
    MoveTraffic,
    PodAction,
    PublishRevision,
    ReplacePods,
    ReportHold,
    RollBack,
    SetPermit,
    StoreVersion,
    WorkloadAction,
)
from hotupgrade_operator.release.model.image_view import ImageView
from hotupgrade_operator.release.rollout.actions.action_stages import sort_into_stages
from tests.worlds.world import pod, world

WANTED, FIRST, SECOND = world(None).wanted, pod("web-0"), pod("web-1")
IN_ORDER = (
    HoldAutoscaler("HorizontalPodAutoscaler", "web", {}),
    MoveTraffic(None),
    StoreVersion(("web-0",), goes_back=False),
    ReplacePods((FIRST,)),
    RollBack(SECOND, "1", "r2", "it failed"),
    SetPermit(FIRST, "1", "r2", Permit.START),
    DeleteStuckPod(pod("web-2")),
    PublishRevision(FIRST, "r2", "2.0"),
)


def test_order_of_the_stages_does_not_depend_on_who_adds_an_action_first():
    assert tuple(sort_into_stages(WANTED, IN_ORDER[::-1])) == IN_ORDER


def test_rollback_does_not_overtake_the_adoption_of_its_pod():
    planned = (Adopt(FIRST), RollBack(FIRST, "1", "r2", "it failed"))
    assert tuple(sort_into_stages(WANTED, planned)) == planned


def test_no_pod_is_stopped_or_replaced_after_a_failed_store():
    stages = sort_into_stages(WANTED, (*IN_ORDER, ReportHold("app:2", FREE)))
    left_out = {type(each) for each in stages} - set(map(type, stages.after_failed_store()))
    assert left_out == {ReplacePods, ReportHold, SetPermit}


@pytest.mark.parametrize("kind", get_args(PodAction | WorkloadAction))
def test_every_kind_of_action_has_exactly_one_stage(kind):
    action = kind(*(FIRST if name == "pod" else None for name in kind.__match_args__))
    assert [type(each) for each in sort_into_stages(WANTED, [action])] == [kind]


@pytest.mark.parametrize("may_create_pods", [False, True])
def test_plan_says_whether_a_check_gets_a_pod(may_create_pods):
    seen = replace(WANTED.seen, stored_images=ImageView(enabled=may_create_pods))
    stops_first = msgspec.structs.replace(FIRST, record=InjectionRecord(stop_first=True))
    (check,) = sort_into_stages(replace(WANTED, seen=seen), [CheckImage(stops_first, "c", "app:2")])
    assert check.in_own_pod == may_create_pods


def test_deletion_of_a_stuck_pod_does_not_count_in_the_series_of_replacements():
    assert DeleteStuckPod.command != ReplacePods.command
