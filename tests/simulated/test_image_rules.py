"""The rules for a change of the image accept the operator, and notice what they claim to."""

import pytest

from hotupgrade_api.upgrade_record import Method
from tests.simulation.kubernetes.admission import USER
from tests.simulation.play import simulate
from tests.stories.judge import Rule
from tests.stories.player import Player
from tests.stories.story import Story

REFUSED = "Deployment 1 stateless Path: good / 1 refuse-revisions 1"
UNDONE = "StatefulSet 1 database Path rollbacks: broken / 1"


class ForgesHistory(Player):
    def release_all(self):
        super().release_all()
        world, (found,) = self._stage, self.site.list("hotupgrade")
        *earlier, last = found["status"]["upgrades"]
        change = {"status": {"upgrades": [*earlier, last | {"method": Method.HOT.value}]}}
        world.run(world.server.patch(USER, "hotupgrades", found, change, "status"))


class ForbidsDeletions(Player):
    """With HotOnly, the webhook deletes no pod."""

    def _roll_back(self):
        self.site.patch("hotupgrade", {"spec": {"strategy": {"type": "HotOnly"}}})
        super()._roll_back()


@pytest.mark.parametrize(("text", "version"), [(REFUSED, 2), (UNDONE, 1)])
def test_pod_is_replaced_and_no_rule_is_broken(text, version):
    played = simulate(Story.parse(text)).played
    assert (played.faults, played.kept) == ({}, 0)
    assert [each.version for each in played.answers] == [version]


def test_cause_names_the_write_that_was_refused():
    log = simulate(
        Story.parse("Deployment 1 database Image: good / 1 refuse-revisions 1")
    ).played.log
    assert "may not upgrade running pods: cannot store the version for new pods: 403" in log
    assert "add a container" not in log


def test_history_must_not_say_hot_after_a_rolling_update():
    played = simulate(Story.parse(REFUSED), player_class=ForgesHistory).played
    assert set(played.faults) == {Rule.TRUE_HISTORY}


def test_undo_must_not_leave_a_crashing_pod():
    played = simulate(Story.parse(UNDONE), player_class=ForbidsDeletions).played
    assert played.faults[Rule.CLEAN_UNDO] == "ledger-0"
