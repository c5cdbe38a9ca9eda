"""Pods stay plain ones while the added containers would make an autoscaler scale wrongly."""

from dataclasses import replace

import msgspec

from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.resource_status import DefaultsStatus
from hotupgrade_api.spec import MissedInjection
from hotupgrade_operator.objects.kube.timestamps import EPOCH, format_time
from tests.worlds.examples import GOOD
from tests.worlds.followed_image import FOLLOWS
from tests.worlds.image_world import image_world
from tests.worlds.rolling import rolled
from tests.worlds.world import world

WHY = "HorizontalPodAutoscaler web also measures the containers that hotupgrade adds"
SUSPENDED = InjectionRecord(container="web", refused=WHY, suspended=True)


def misled(w, since=EPOCH):
    for pod in w.seen.pods:
        w.put(msgspec.structs.replace(pod, created=format_time(w.now)))
    status = msgspec.structs.replace(w.seen.status, defaults=DefaultsStatus(since=since))
    w.seen = replace(w.seen, misread=WHY, status=status)
    w.reconcile()
    return w


def following():
    w = image_world(FOLLOWS, missed_injection=MissedInjection.REPLACE)
    w.settle()
    return w


def test_pods_are_replaced_by_plain_ones_until_the_autoscaler_is_mended():
    w = misled(following())
    assert (w.seen.status.injection.problem, len(w.rolls)) == (WHY, 1)
    assert w.condition("Degraded") == ("True", "InjectionSuspended")
    rolled(w)
    for pod in w.seen.pods:
        w.put(msgspec.structs.replace(pod, injected=False, agent=None, record=SUSPENDED))
    w.settle()
    assert (len(w.rolls), w.seen.status.rollout.token) == (1, "")
    w.seen = replace(w.seen, misread="")
    w.reconcile()
    w.reconcile()  # the status must first allow the injection
    assert (w.seen.status.injection.problem, len(w.rolls)) == ("", 2)


def test_pods_from_before_the_upgrade_of_hotupgrade_stay():
    w = misled(following(), since="2999-01-01T00:00:00Z")
    assert (w.seen.status.injection.problem, w.rolls) == (WHY, [])


def test_first_named_version_is_refused():
    w = misled(world(GOOD, missed_injection=MissedInjection.REPLACE))
    assert (w.seen.status.phase, w.seen.status.update_revision) == ("Invalid", "")
    assert WHY in w.message("Ready")
    assert (w.seen.status.injection.problem, len(w.rolls)) == (WHY, 1)


def test_pods_with_a_named_version_keep_their_launcher():
    w = world(GOOD, missed_injection=MissedInjection.REPLACE)
    w.settle()
    misled(w)
    assert (w.seen.status.phase, w.seen.status.injection.problem, w.rolls) == ("Stable", "", [])
