"""The next image of an app that stops first is checked in a pod beside it."""

from dataclasses import replace
from datetime import timedelta

import msgspec
import pytest

from hotupgrade_agent.upgrade.events import NeedsImage
from hotupgrade_agent.upgrade.journal import new_journal
from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.stop_first import Permit, StopFirst
from hotupgrade_api.twin import Role
from hotupgrade_operator.controller.observe.observer import with_pods
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.objects.records.image_container import ImageContainer
from hotupgrade_operator.objects.records.inspection import (
    ANNOTATION_POD,
    START_SECONDS,
    InspectionPod,
)
from hotupgrade_operator.release.delivery.hot import whole_image
from hotupgrade_operator.release.delivery.hot.image_check import (
    FRESH_SECONDS,
    check_name,
    needs_check_pod,
    unused_checks,
)
from hotupgrade_operator.release.delivery.partial_plan import PartialPlan
from hotupgrade_operator.release.model.actions import ChangeImage, CheckImage
from hotupgrade_operator.release.model.image_view import ImageView
from hotupgrade_operator.release.pods.rollout_state import RolloutState, RolloutStates
from hotupgrade_operator.release.status.waits import with_cause
from hotupgrade_operator.release.wanted.find import find_wanted
from tests.worlds.image_world import digest
from tests.worlds.twin_world import INTERRUPTED, twin_world

NAME = check_name("app:2", "first")
ENDED = {"finishedAt": "2026-01-01T00:00:00Z"}


def state(**of_check):
    return {
        "initContainerStatuses": [{"name": "copy", "state": {"terminated": ENDED}}],
        "containerStatuses": [{"name": NAME, "state": of_check}],
    }


def observed(w, status, age=0):
    notes = {ANNOTATION_POD: w.seen.pods[0].uid}
    metadata = {"name": "check", "annotations": notes, "creationTimestamp": format_time(w.now)}
    raw = {
        "metadata": metadata,
        "spec": {"containers": [{"name": "proxy"}, {"name": NAME}]},
        "status": status,
    }
    w.wait(age)
    return with_pods(w.seen, [msgspec.convert(raw, InspectionPod)], w.now)


@pytest.mark.parametrize(
    ("status", "passed", "cannot_start"),
    [
        ({}, False, False),
        (state(terminated=ENDED), True, False),
        ({"reason": "DeadlineExceeded", **state(terminated=ENDED)}, True, False),  # a sidecar ran
        (state(terminated={**ENDED, "exitCode": 1, "message": "has a file"}), False, True),
        (state(terminated={**INTERRUPTED, "message": "unable to find user app"}), False, True),
        (state(terminated=INTERRUPTED), False, False),
        (state(waiting={"reason": "ErrImagePull", "message": "not found"}), False, False),
        ({"reason": "DeadlineExceeded", **state(terminated={"exitCode": 137})}, False, False),
    ],
)
def test_its_result_counts_for_that_pod_alone(status, passed, cannot_start):
    own, other = observed(twin_world(2), status).pods
    check = own.image_container(NAME)
    assert (check.passed, check.cannot_start, other.image_containers) == (passed, cannot_start, ())


@pytest.mark.parametrize(
    ("status", "age"),
    [
        ({"phase": "Failed", "reason": "OutOfpods"}, 0),
        ({}, START_SECONDS + 1),
        (
            {"conditions": [{"type": "Initialized", "status": "False"}], **state()},
            START_SECONDS + 1,
        ),
        (state(terminated={"exitCode": 137}), 0),
        (state(waiting={"reason": "ErrImagePull", "message": "401 Unauthorized"}), 0),
    ],
)
def test_a_pod_that_cannot_tell_leaves_the_check_to_an_ephemeral_container(status, age):
    seen = replace(observed(twin_world(1), status, age), stored_images=ImageView(enabled=True))
    pod = msgspec.structs.replace(seen.pods[0], record=InjectionRecord(stop_first=True))
    assert pod.image_containers == ()
    assert not needs_check_pod(seen, CheckImage(pod, NAME, "app:2"))
    assert needs_check_pod(replace(seen, check_pods=()), CheckImage(pod, NAME, "app:2"))


def test_a_node_without_room_for_its_requests_gets_one_more_pod():
    seen = observed(twin_world(1), {"phase": "Failed", "reason": "OutOfcpu"})
    seen = replace(seen, stored_images=ImageView(enabled=True))
    pod = msgspec.structs.replace(seen.pods[0], record=InjectionRecord(stop_first=True))
    check = CheckImage(pod, NAME, "app:2")
    assert needs_check_pod(seen, check)
    assert not needs_check_pod(replace(seen, check_pods=seen.check_pods * 2), check)


def test_the_status_names_the_check_that_a_pod_waits_for():
    w = twin_world(1)
    said = with_cause(find_wanted(observed(w, {}), w.now), "")
    assert f"{w.seen.pods[0].name} waits for pod check, which checks the image" in said
    assert not with_cause(find_wanted(observed(w, state(terminated=ENDED)), w.now), "")


def test_it_stays_while_its_image_is_wanted():
    def unused(status):
        return unused_checks(find_wanted(observed(w, status), w.now))

    w = twin_world(1)
    w.set_image("app:2")
    assert (unused({}), unused({"reason": "DeadlineExceeded"})) == ([], ["check"])
    assert unused(state(terminated=INTERRUPTED)) == ["check"]
    copy = {"name": "copy", "state": {"terminated": INTERRUPTED}}
    assert unused({"phase": "Failed", "initContainerStatuses": [copy]}) == ["check"]
    w.settle(rounds=15)
    assert unused({}) == ["check"]


@pytest.mark.parametrize(
    ("age", "changes", "serves"),
    [
        (1, {}, True),
        (FRESH_SECONDS + 1, {}, False),
        (1, {"problem": "has a file", "cannot_start": True}, False),
        (1, {"name": check_name("app:3", "first")}, False),
        (1, {"image": f"mirror/other@{digest(4)}"}, False),
    ],
)
def test_check_that_has_just_resolved_the_tag_is_not_repeated(age, changes, serves):
    w, changed = twin_world(1), msgspec.structs.replace
    w.set_image("app:2")
    w.until(lambda: w.seen.pods[0].progress)
    ended = format_time(w.now - timedelta(seconds=age))
    check = replace(ImageContainer(NAME, f"app@{digest(4)}", finished_at=ended), **changes)
    first = w.seen.pods[0]
    command = changed(w.journal(first).command, stop_first=StopFirst())
    w.keep(first, new_journal(command, "image", "image", w.now.timestamp()))
    w.happen(first, Permit.START)
    w.go_on(first, PodState.STARTING)
    w.happen(first, NeedsImage(Role.APP, asks=True))
    pod = changed(w.wanted.pods[0], image_containers=(check,))
    partial_plan = PartialPlan(w.wanted.target, RolloutStates([(pod, RolloutState.RUNNING)]), ())
    assert whole_image.is_checked(w.wanted, pod) == serves
    planned = [type(each) for each in whole_image.actions(w.wanted, partial_plan)]
    assert planned == [ChangeImage if serves else CheckImage]
