"""The rules for named versions notice what they claim. Each player causes one such fault."""

from hotupgrade_operator.objects.records import data_version
from tests.simulation.play import simulate
from tests.stories.judge import Rule
from tests.stories.player import Player
from tests.stories.story import Event, Flaw, Story

SHAPE = "Deployment 1 stateless Path named url"


def faults(player_class, releases):
    return simulate(Story.parse(f"{SHAPE}: {releases}"), player_class=player_class).played.faults


class RemovesRecord(Player):
    def _cause(self, event):
        if event is Event.SCALE_UP:
            change = {"metadata": {"annotations": {data_version.ANNOTATION: None}}}
            self.site.patch("deployment", change)
        super()._cause(event)


def test_new_pod_with_the_program_of_its_image_is_a_fault():
    found = faults(RemovesRecord, "good done +2 delete-hotupgrade +2 scale-up")
    assert "starts v1, and the user has asked for [2]" in found[Rule.PLAIN_START]


class PublishesOldProgram(Player):
    def _apply(self):
        file = self._stage.source.publish(1, Flaw.SLOW)
        artifact = {"source": {"http": {"url": file.url}}, "sha256": file.sha256}
        spec = self._named.manifest()["spec"]
        self.site.patch("hotupgrade", {"spec": spec | {"artifact": spec["artifact"] | artifact}})


def test_name_of_a_version_that_does_not_run_is_a_fault():
    found = faults(PublishesOldProgram, "good")
    assert found[Rule.TRUE_NAME].startswith("it says v2, and ")


class StopsLeader(Player):
    def _cause(self, event):
        world = self._stage
        world.call(world.operator.leaders[0].kill)  # it keeps the Lease, and the webhook answers
        super()._cause(event)


def test_pod_that_waits_for_its_file_without_help_or_report_is_a_fault():
    found = faults(StopsLeader, "good done +0 source-down +0 scale-up")
    assert {Rule.NEEDS_NO_SOURCE, Rule.SHOWS_SOURCE} <= found.keys()
