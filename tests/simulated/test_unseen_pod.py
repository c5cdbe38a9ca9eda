"""A pod that nobody has seen may have changed its data before the release is rolled back."""

from hotupgrade_api.resource import ANNOTATION_REQUEST
from tests.simulation.play import simulate
from tests.stories.judge import Rule
from tests.stories.observations import conditions
from tests.stories.player import Player
from tests.stories.story import Flaw, Story


async def _no_answer(_path, _review):
    return None


class AbortsAfterOutage(Player):
    """No story has an abort, or an outage that ends at a certain step."""

    def release_all(self):
        self.site.patch("hotupgrade", {"spec": {"paused": True}})
        self._set_image(Flaw.SLOW)
        self._until("the release waits", lambda: conditions(self.site).get("Paused"))
        self._stage.sleep(15)
        self._create_and_lose_second_pod()
        self.site.patch(
            "hotupgrade", {"metadata": {"annotations": {ANNOTATION_REQUEST: "abort/1"}}}
        )
        self._until("the rollback", lambda: conditions(self.site).get("Stalled"))
        self._stage.sleep(5)
        self._scale(2)
        self._until("the second pod serves", lambda: len([*filter(None, self.site.answers())]) == 2)
        self._stage.sleep(5)

    def _create_and_lose_second_pod(self):
        world = self._stage
        admission, (leader,) = world.server.admission, world.operator.leaders
        world.call(leader.kill)  # it keeps the Lease
        answer, admission.call = admission.call, _no_answer
        self._scale(2)
        self._until("v2 opens", lambda: any(each.version == 2 for each in self._read_history()))
        admission.call = answer
        self._scale(1)
        self._until("the pod is gone", lambda: len(self.site.list("pod")) == 1)
        world.call(world.operator.kill_leader, leader)


def test_rollback_gives_no_old_image_to_the_successor_of_an_unseen_pod():
    story = Story.parse("StatefulSet 1 database Path: slow")
    played = simulate(story, player_class=AbortsAfterOutage).played
    assert not played.faults
    assert [each.version for each in played.answers] == [1, 2]


class AbortsWithoutPods(Player):
    """The first operator that answers again finds the abort, and a Deployment without pods."""

    def release_all(self):
        self.site.patch("hotupgrade", {"spec": {"paused": True}})
        self._set_image(Flaw.SLOW)
        self._until("the release waits", lambda: conditions(self.site).get("Paused"))
        world = self._stage
        world.sleep(15)
        admission, (leader,) = world.server.admission, world.operator.leaders
        world.call(leader.kill)  # it keeps the Lease
        answer, admission.call = admission.call, _no_answer
        self._remove_pods()
        self._scale(1)
        self._until("v2 opens", lambda: any(each.version == 2 for each in self._read_history()))
        self._remove_pods()
        self.site.patch(
            "hotupgrade", {"metadata": {"annotations": {ANNOTATION_REQUEST: "abort/1"}}}
        )
        admission.call = answer
        world.call(world.operator.kill_leader, leader)
        self._until("the rollback", lambda: conditions(self.site).get("Stalled"))
        world.sleep(5)
        self._scale(1)
        world.sleep(40)

    def _remove_pods(self):
        self._scale(0)
        self._until("no pod is left", lambda: not self.site.list("pod"))


def test_rollback_gives_no_old_image_to_a_deployment_whose_unseen_pod_is_gone():
    story = Story.parse("Deployment 1 database Path: slow")
    played = simulate(story, player_class=AbortsWithoutPods).played
    assert set(played.faults) == {Rule.KEEPS_PODS}  # the story does not name the scale to zero
    assert [each.version for each in played.answers] == [2]


def test_held_deployment_starts_no_pod_with_its_image_while_no_operator_answers():
    """The chart's admission-hold.yaml prevents that on a real cluster."""
    story = "Deployment 3 stateless Path: fails-once failed +2 kill-operator +0 scale-down / 1"
    played = simulate(Story.parse(story)).played
    assert not played.faults
    assert "the webhook /controllers is missed" in played.log
    assert "is new: ledger=team/ledger:2-fails-once" not in played.log
