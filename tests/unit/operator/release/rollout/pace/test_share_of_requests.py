"""Kept connections must not let a step pass for a version that no user has reached."""

from hotupgrade_api.strategy import Step
from hotupgrade_operator.release.model.actions import SetWeight
from tests.worlds.mesh_world import mesh_world
from tests.worlds.stepwise import FOREVER, pause, run, set_pods, set_weight, stepwise

STAYING = {"old_in_use": True, "unproven": True, "reached": False}


def report(w, **figures):
    for pod in w.seen.pods:
        if pod.progress:
            w.progress(pod, weighted_at=w.now.timestamp() - 20, **figures)
            w.change(pod, clock=w.now.timestamp())


def drains(w):
    return [each for each in w.decide().actions if isinstance(each, SetWeight) and each.retire]


def test_pause_begins_again_until_a_user_has_reached_the_new_version():
    w = stepwise(set_weight(10), pause(30), set_weight(50), Step(pause=FOREVER))
    run(w)
    report(w, **STAYING)
    w.wait(31)
    run(w)
    assert w.seen.status.current_step_index == 1
    assert "only the old version has had traffic" in w.message("Ready")
    assert "set spec.handoff.keptConnections to Move" in w.message("Ready")
    report(w, reached=True)
    run(w)
    assert w.seen.status.current_step_index == 1
    w.wait(31)
    run(w)
    assert w.seen.status.current_step_index == 3


def test_old_process_that_keeps_all_users_is_drained_for_a_timed_pause():
    w = stepwise(set_pods(1), pause(30))
    run(w)
    assert not drains(w)
    report(w, **STAYING)
    assert len(drains(w)) == 1


def test_old_process_that_keeps_the_requests_of_a_route_is_drained():
    mesh = mesh_world(10, 50)
    mesh.until(lambda: mesh.weights() == [90, 10])
    assert not drains(mesh.world)
    report(mesh.world, old_in_use=True)
    assert not drains(mesh.world)  # other connections have moved
    report(mesh.world, old_in_use=True, unproven=True)
    assert drains(mesh.world)
