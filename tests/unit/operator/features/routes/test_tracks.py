"""No version gets more of a route's requests than its step allows."""

from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.analysis import Analysis
from hotupgrade_api.strategy import Pause, Step, Strategy
from tests.worlds.analysed_upgrade import ERRORS, PROVIDER
from tests.worlds.followed_image import FOLLOWS, upgraded
from tests.worlds.image_world import digest, image_world
from tests.worlds.mesh_world import ROUTING, MeshWorld
from tests.worlds.stopping_world import CLAIMS, stopping
from tests.worlds.world import pod

CANARY = Strategy(steps=[Step(set_weight=10), Step(pause=Pause())])


def routed(w) -> MeshWorld:
    w.registry["app:3"] = digest(5)
    w.apply(msgspec.structs.replace(w.seen.spec, strategy=CANARY, traffic_routing=ROUTING))
    mesh = MeshWorld(w)
    for _ in range(5):
        mesh.reconcile()
    return mesh


def until_paused(mesh: MeshWorld, image: str) -> None:
    """The proxies are slow. All the while, the stable track reaches only the stable version."""
    w, stable = mesh.world, {"image", mesh.world.seen.status.stable_revision}
    w.set_image(image)
    for number in range(120):
        mesh.settled = number % 6 == 5
        mesh.reconcile()
        selected = [p for p in w.seen.pods if mesh.revision("stable") in (None, p.revision_label)]
        assert {p.agent.revision for p in selected} <= stable
        assert mesh.canary_share() <= 10
    mesh.settled = True
    assert w.condition("Paused") == ("True", "PauseStep")
    assert mesh.weights() == [90, 10]
    assert mesh.revision("canary") == w.seen.status.update_revision
    assert w.seen.status.image.ref == image


WORLDS = {
    "side by side": lambda: image_world(FOLLOWS),
    "stop first": lambda: stopping(FOLLOWS),
    "stop first with data": lambda: stopping(FOLLOWS, top=CLAIMS),
}


@pytest.mark.parametrize("way", WORLDS)
def test_followed_image_keeps_its_weight_also_when_it_replaces_a_paused_canary(way):
    mesh = routed(WORLDS[way]())
    w = mesh.world
    until_paused(mesh, "app:2")
    until_paused(mesh, "app:3")
    w.request("promote/1")
    mesh.until(lambda: bool(w.releases) and mesh.is_restored())
    assert w.releases == [True]
    assert w.revisions() == {w.seen.status.stable_revision}


def test_pod_that_was_created_with_the_stable_image_is_in_the_stable_track():
    w = upgraded()
    w.seen = replace(w.seen, pods=(*w.seen.pods, pod("web-9", "app:2")))
    mesh = routed(w)
    until_paused(mesh, "app:3")
    assert w.find("web-9").revision_label == mesh.revision("stable")
    w.request("abort/1")
    mesh.until(mesh.is_restored)


def test_image_waits_while_a_spec_with_steps_is_refused_and_an_undo_ends_that():
    w = image_world(FOLLOWS)
    w.settle()
    w.apply(msgspec.structs.replace(w.seen.spec, strategy=CANARY, traffic_routing=ROUTING))
    w.set_image("app:2")
    w.settle()
    assert w.condition("Stalled") == ("True", "RouteNotFound")
    assert (w.seen.workload.hold.state, w.releases, w.revisions()) == ("Waiting", [], {"image"})
    w.set_image("app:1")
    w.settle()
    assert not w.seen.workload.held


def test_analysis_begins_when_the_proxies_have_the_first_weight():
    mesh = routed(image_world(FOLLOWS, analysis=Analysis(provider=PROVIDER, metrics=[ERRORS])))
    mesh.world.set_image("app:2")
    for number in range(120):
        mesh.settled = number % 6 == 5
        mesh.reconcile()
        if mesh.world.seen.status.analysis:
            break
    assert (mesh.settled, mesh.weights(), number < 119) == (True, [90, 10], True)
