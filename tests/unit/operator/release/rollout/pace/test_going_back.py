"""Going back to a version that was stable skips steps and waves."""

import msgspec
import pytest

from hotupgrade_api.revision import revision_of
from hotupgrade_api.strategy import Step, Strategy
from hotupgrade_operator.release.model.actions import StartUpgrade
from hotupgrade_operator.release.rollout.pace.stable_versions import stable_images
from tests.worlds.followed_image import FOLLOWS
from tests.worlds.image_world import ImageWorld, digest, image_world
from tests.worlds.stepwise import FOREVER, run, set_pods
from tests.worlds.world import BAD, GOOD, World, spec, world

CANARY = Strategy(steps=[set_pods(1), Step(pause=FOREVER)])
FOUR = msgspec.structs.replace(GOOD, sha256="4" * 64, version="4")
FIVE = msgspec.structs.replace(GOOD, sha256="5" * 64, version="5")


def after(*artifacts) -> World:
    w = world(None)
    for artifact in (None, *artifacts):
        w.apply(spec(artifact))
        w.settle()
    return w


def starts(w: World) -> list[bool]:
    """Of each upgrade that starts now: whether it is held."""
    return [
        action.awaits_promotion
        for action in w.reconcile().actions
        if isinstance(action, StartUpgrade)
    ]


@pytest.mark.parametrize("artifact", [GOOD, None])
def test_all_pods_go_back_at_once(artifact) -> None:
    w = after(GOOD, FOUR)
    w.apply(spec(artifact, strategy=CANARY))
    assert starts(w) == [False] * 4
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")
    assert (w.revisions(), w.seen.status.going_back) == ({revision_of(artifact)}, False)


def test_pods_that_have_finished_go_back_at_once_during_an_upgrade() -> None:
    w = after(GOOD)
    w.apply(spec(FOUR))
    for _ in range(3):
        w.reconcile()
        w.finish()
    w.apply(spec(GOOD))
    assert starts(w) == [False] * 3


def test_version_that_was_undone_takes_the_steps() -> None:
    w = after(GOOD, FOUR)
    w.request("undo/1")
    w.settle()
    w.apply(spec(FOUR, strategy=CANARY))
    w.request("retry/2")
    assert starts(w) == [True]


def followed() -> ImageWorld:
    """Its pods were created with app:1 and run app:2. From now on it has steps."""
    w = image_world(FOLLOWS)
    for pod in w.seen.pods:
        w.put(msgspec.structs.replace(pod, image_digest=digest(1)))
    w.settle()
    w.set_image("app:2")
    w.settle()
    w.apply(spec(FOLLOWS, strategy=CANARY))
    w.settle()
    return w


def test_image_that_the_pods_were_created_with_was_stable_too() -> None:
    w = followed()
    assert [each.key for each in stable_images(w.seen.status)] == ["app:2", "app:1"]
    w.set_image("app:1")
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")
    assert [each.key for each in stable_images(w.seen.status)] == ["app:1", "app:2"]


def test_rolling_update_back_to_a_stable_image_waits_at_no_step() -> None:
    w = followed()
    w.differences["app:1"] = "the base image differs"
    w.set_image("app:1")
    w.settle()
    assert len(w.rolls) == 1


def test_first_image_is_recorded_also_if_the_next_one_is_set_at_once() -> None:
    w = image_world(FOLLOWS)
    w.set_image("app:2")
    w.settle()
    assert [each.key for each in stable_images(w.seen.status)] == ["app:2", "app:1"]


def test_tag_that_has_moved_is_a_new_version() -> None:
    w = followed()
    w.registry["app:1"] = digest(7)
    w.set_image("app:1")
    for _ in range(3):
        w.reconcile()
        w.run_containers()
    assert (len(w.started), w.seen.status.going_back) == (4, False)


@pytest.mark.parametrize("name", ["2", revision_of(GOOD)])
def test_undo_to_names_any_stable_version_and_the_next_undo_returns_to_it(name) -> None:
    w = after(GOOD, FOUR, FIVE)
    w.request(f"undo-to/{name}/1")
    assert starts(w) == [False] * 4
    w.settle()
    assert (w.revisions(), w.condition("Ready")) == ({revision_of(GOOD)}, ("False", "Undone"))
    w.apply(spec(FIVE))
    w.settle()
    w.request("undo/2")
    w.settle()
    assert w.revisions() == {revision_of(GOOD)}


@pytest.mark.parametrize("rejected", [False, True])
def test_undo_to_works_during_an_upgrade_and_after_a_rollback(rejected) -> None:
    w = after(GOOD, FOUR)
    w.apply(spec(BAD) if rejected else spec(FIVE, strategy=CANARY))
    w.settle()
    w.request("undo-to/2/1")
    w.settle()
    assert w.revisions() == {revision_of(GOOD)}


@pytest.mark.parametrize(
    ("name", "why"),
    [
        ("3", "'3' is no version that was stable: must be one of 4, 2, 1"),
        ("4", "the pods run version 4 already"),
    ],
)
def test_undo_to_is_refused(name, why) -> None:
    w = after(GOOD, BAD, FOUR)
    w.request(f"undo-to/{name}/1")
    w.settle()
    assert why in w.seen.status.request_refused
    assert w.revisions() == {revision_of(FOUR)}


def test_undo_to_brings_a_version_that_ran_on_another_image() -> None:
    w = after(GOOD)
    w.roll_out("app:2")
    while w.roll_one():
        w.reconcile()
    w.apply(spec(FOUR))
    w.settle()
    w.request("undo-to/2/1")
    run(w)
    assert (w.seen.status.request_refused, w.revisions()) == ("", {revision_of(GOOD)})
