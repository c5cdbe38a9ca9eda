"""Upgrades of a simulated cluster whose HotUpgrade follows the image of its workload."""

from hotupgrade_api.artifact import Artifact, OciSource, Source
from tests.worlds.image_world import ImageWorld, digest, image_world
from tests.worlds.world import pod

FOLLOWS = Artifact(source=Source(oci=OciSource()))


def upgraded() -> ImageWorld:
    """Its pods were created with app:1, and run the program of app:2."""
    w = image_world(FOLLOWS)
    w.settle()
    w.set_image("app:2")
    w.settle()
    return w


def assert_one_rolling_update_ends(w: ImageWorld) -> None:
    """Every pod is replaced, and starts with the new image."""
    while w.roll_one():
        w.reconcile()
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")
    assert w.revisions() == {"image"}
    assert len(w.rolls) == 1


def rejected():
    w = upgraded()
    w.registry["app:3"] = digest(5)
    w.set_image("app:3")
    until_started(w)
    assert w.seen.workload.hold.state == "Upgrading"
    w.request("abort/1")
    w.settle()
    assert w.seen.workload.hold.failure == "app:3 was rolled back: aborted by request"
    return w


def until_started(w: ImageWorld) -> None:
    before = len(w.started)
    while len(w.started) == before:
        w.reconcile()
        w.run_containers()


def following(*first_images: str) -> ImageWorld:
    w = image_world(FOLLOWS)
    w.settle()
    for number, image in enumerate(first_images):
        w.put(pod(f"web-{number}", image))
    w.set_image("app:2")
    return w


def until_it_rolls(w: ImageWorld) -> None:
    for _ in range(20):
        w.reconcile()
        if w.rolls:
            return
        w.run_containers()
        w.finish()
    raise AssertionError(w.message("Ready"))
