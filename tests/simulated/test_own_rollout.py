"""A workload rolls out an image by itself, and its new pods answer with errors."""

from dataclasses import replace
from functools import partial

import pytest

from hotupgrade_api.resource import LABEL_HELD
from hotupgrade_operator.objects.records.hold import LABEL_PREPARED
from tests.e2e.ledger import container_change
from tests.simulation.play import simulate
from tests.stories.judge import Answer
from tests.stories.observations import has_rolled_out, ready_condition, status_of
from tests.stories.player import Player
from tests.stories.story import Flaw, Mishap, Story

BASELINE_SECONDS, SETTLE_SECONDS, SECONDS = 30, 60, 200
GOOD, BAD, FIXED = 2, 3, 4  # versions. The first one comes hot
ROLLS = {"spec": {"strategy": {"type": "RollingUpdate"}}}
AT_ONCE = {"rollingUpdate": {"maxSurge": "100%"}}
DEPLOYMENT = "Deployment 3 stateless Path"


class User(Player):
    @property
    def stage(self):
        return self._stage

    def release(self, way, share=0.5, mishaps=()):
        """`way` says why the image needs new pods. `share` of its requests fail."""
        stage, site = self._stage, self.site
        stage.error_shares = {BAD: share}
        self._play(self._story.releases[0])
        if way == "strategy":
            site.patch("hotupgrade", ROLLS)
        stage.sleep(BASELINE_SECONDS)
        stage.mishaps.begin(mishaps)
        edit = {"env": [{"name": "ADDED", "value": "1"}]} if way == "edit" else {}
        self.set_image(BAD, **edit)
        if way == "hold":  # the rollout is held, and the operator ends that
            site.patch("hotupgrade", ROLLS)

    def set_image(self, version, flaw=Flaw.GOOD, **more):
        self._first = set()  # no pod has to stay
        image = self._stage.image(self._shape, version, flaw)
        self.site.patch(self._kind, container_change(self._shape, image=image, **more))

    def until_failed(self):
        """Returns the versions that then stay."""

        def has_failed():
            return ready_condition(self.site)["reason"] == "AnalysisFailed"

        self._until("the verdict", has_failed, SECONDS)
        self._stage.sleep(SETTLE_SECONDS)
        status, said = self.site.wait(1, enabled=True)
        assert status == 1 and "3-good failed " in said and "2-good failed 0 of " in said, said
        assert set(self.versions()) == {BAD} or not has_rolled_out(self.workload())
        return self.versions()

    def until_served(self, version):
        self.goal = replace(self.goal, answer=Answer(version))
        self._until(f"version {version}", self._final_answers, SECONDS)
        self._until("the rollout's end", lambda: has_rolled_out(self.workload()), SECONDS)
        self._stage.sleep(1)
        assert not self.labels()

    def request(self, text):
        self._retry(text)
        assert not status_of(self.site).get("requestRefused")

    def versions(self):
        return sorted(each.version for each in self.site.answers())

    def labels(self):
        return {LABEL_HELD, LABEL_PREPARED} & {*self.workload()["metadata"].get("labels", ())}

    def workload(self):
        return self.site.list(self._kind)[0]


def play(shape, script):
    class Scripted(User):
        def release_all(self):
            script(self)

    simulated = simulate(Story.parse(f"{shape}: good / 1"), player_class=Scripted)
    assert not simulated.played.faults, simulated.played.log
    return simulated


@pytest.mark.long_cases("*-hold-2", "Deployment 3 stateless Image-*")
@pytest.mark.parametrize(
    ("shape", "way", "following"),
    [
        (DEPLOYMENT, "edit", FIXED),
        (DEPLOYMENT, "hold", GOOD),
        ("Deployment 3 stateless Image", "strategy", FIXED),
        ("StatefulSet 3 stateless Image", "strategy", GOOD),
        ("StatefulSet 3 stateless Path", "hold", FIXED),
        ("DaemonSet 3 stateless Path", "strategy", FIXED),
    ],
)
def test_bad_image_is_rolled_back_and_another_can_follow(shape, way, following):
    def script(user):
        user.release(way)
        assert user.until_failed() == [GOOD] * 3
        user.set_image(following)
        user.until_served(following)

    play(shape, script)


def test_image_that_is_tried_again_is_watched_again():
    def script(user):
        user.release("edit")
        user.until_failed()
        user.request("retry/1")
        assert user.until_failed() == [GOOD] * 3
        user.stage.error_shares[BAD] = 0
        user.request("retry/2")
        user.until_served(BAD)

    play(DEPLOYMENT, script)


def test_image_that_a_user_has_let_go_is_not_held_again():
    def script(user):
        user.release("edit")
        user.until_failed()
        user.site.patch("deployment", {"metadata": {"labels": {LABEL_HELD: None}}})
        user.stage.sleep(SETTLE_SECONDS)
        assert (user.versions(), user.labels()) == ([BAD] * 3, set())

    play(DEPLOYMENT, script)


@pytest.mark.long_cases("*Path-edit")
@pytest.mark.parametrize(
    ("shape", "way"),
    [
        ("StatefulSet 3 database Image", "strategy"),
        ("StatefulSet 3 database Path", "edit"),
        ("Deployment 3 stateless Path stop-first", "strategy"),
    ],
)
def test_image_that_may_have_changed_data_reaches_no_further_pod_until_it_is_promoted(shape, way):
    def script(user):
        user.site.patch("hotupgrade", {"spec": {"handoff": {"goBack": "Never"}}})
        user.release(way)
        assert set(user.until_failed()) == {GOOD, BAD}
        user.request("promote/1")
        user.until_served(BAD)

    play(shape, script)


def test_rollout_that_ends_before_the_verdict_halts_an_app_with_data():
    """Four pods go two at a time, so no old one need be left. No pod may go back."""

    def script(user):
        user.site.patch("hotupgrade", {"spec": {"handoff": {"goBack": "Never"}}})
        user.release("strategy")
        assert user.site.wait(SECONDS, enabled=True)[0] == 1
        at_verdict = {pod["metadata"]["uid"] for pod in user.site.list("pod")}
        versions = user.until_failed()
        assert len(versions) >= 4 and BAD in versions  # a pod of the surge stays, too
        assert {pod["metadata"]["uid"] for pod in user.site.list("pod")} <= at_verdict
        conditions = status_of(user.site)["conditions"]
        assert [each["status"] for each in conditions if each["type"] == "Halted"] == ["True"]
        user.request("promote/1")
        user.until_served(BAD)

    play("Deployment 4 stateless Path stop-first", script)


@pytest.mark.long_cases("*Image*")
@pytest.mark.parametrize(
    ("shape", "way"),
    [("Deployment 4 stateless Path", "edit"), ("Deployment 1 stateless Image", "strategy")],
)
def test_rollout_that_ends_before_the_verdict_is_taken_back(shape, way):
    def script(user):
        user.site.patch("deployment", {"spec": {"strategy": AT_ONCE}})
        user.release(way)
        assert user.site.wait(SECONDS, enabled=True)[0] == 1
        assert set(user.until_failed()) == {GOOD}
        user.set_image(FIXED)
        user.until_served(FIXED)

    play(shape, script)


@pytest.mark.long_cases("edit")
@pytest.mark.parametrize("way", ["strategy", "edit"])
def test_finished_rollout_is_taken_back_although_its_deployment_keeps_no_history(way):
    def script(user):
        user.site.patch("deployment", {"spec": {"strategy": AT_ONCE, "revisionHistoryLimit": 0}})
        user.release(way)
        assert user.until_failed() == [GOOD] * 3
        user.set_image(FIXED)
        user.until_served(FIXED)

    play(DEPLOYMENT, script)


def test_image_that_fails_beside_the_old_process_and_then_in_a_new_pod_is_rolled_back():
    def script(user):
        user.stage.conflict = "the old one has its port"
        user.set_image(GOOD, Flaw.FAILS_ONCE)
        status, said = user.site.wait(SECONDS, enabled=True)
        assert status == 1 and "it had failed beside the old process before" in said, said
        user.stage.sleep(SETTLE_SECONDS)
        assert (user.versions(), ready_condition(user.site)["reason"]) == ([1] * 3, "ProcessExited")
        user.set_image(FIXED)
        user.until_served(FIXED)

    play(DEPLOYMENT, script)


def test_good_image_is_watched_and_its_workload_is_neither_held_nor_changed():
    def script(user):
        user.release("edit", share=0)
        generation = user.workload()["metadata"]["generation"]
        user.until_served(BAD)
        assert user.site.wait(SECONDS, enabled=True)[1].endswith(" requests failed")
        assert user.workload()["metadata"]["generation"] == generation

    assert "audit: hold the rollout" not in play(DEPLOYMENT, script).played.log


def test_rollback_waits_for_the_pod_that_the_controller_deletes_just_before_the_hold():
    """The kill delays the verdict until the controller deletes the last old pod."""

    def script(user):
        user.release("strategy", mishaps=[(Mishap.KILL_BEFORE_WRITE, 6)])
        assert user.until_failed() == [GOOD] * 3

    lines = play("StatefulSet 3 stateless Path", script).played.log.splitlines()
    hold = next(at for at, line in enumerate(lines) if "audit: hold the rollout" in line)
    assert lines[hold - 1].endswith("controller: Pod ledger-0: terminating=True")


@pytest.mark.long
@pytest.mark.parametrize("shape", [DEPLOYMENT, "StatefulSet 3 stateless Path"])
@pytest.mark.parametrize("kill", [Mishap.KILL_BEFORE_WRITE, Mishap.KILL_AFTER_WRITE])
def test_stored_verdict_leads_to_the_rollback_after_a_kill_at_each_write(shape, kill):
    """If no old pod was read before the kill, the rollout may end without a comparison."""
    phases, rolled_back = [], []

    def note(change, _user):
        if change.plural == "hotupgrades":
            phases.append(change.object["status"]["errors"].get("phase"))

    def script(user, mishaps=()):
        phases.clear()
        user.release("strategy", mishaps=mishaps)
        user.stage.server.subscribers.append(note)
        user.stage.sleep(SETTLE_SECONDS)
        rolled_back.append("Failed" in phases)
        if rolled_back[-1]:
            assert user.until_failed() == [GOOD] * 3
        else:
            user.until_served(BAD)
            assert "errors were not watched: " in ready_condition(user.site)["message"]

    for write in range(play(shape, script).writes):
        play(shape, partial(script, mishaps=[(kill, write + 1)]))
    assert rolled_back[0] and sum(rolled_back) > len(rolled_back) / 2
