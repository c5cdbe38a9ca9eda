"""Whatever came before (edits, wrong specs, requests, failures, killed operators, pods that come
and go), a good spec is carried out in the end, and a bad one taken back.

hypothesis looks for a history that breaks a rule, and prints the shortest that it finds.
"""

import msgspec
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.artifact import Artifact
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.request import Verb
from hotupgrade_api.revision import revision_of
from hotupgrade_api.strategy import EarlyStart, Pause, Step, StepAnalysis, Strategy, StrategyType
from hotupgrade_operator.features.plan import make_plan
from hotupgrade_operator.release.model.actions import StartUpgrade
from hotupgrade_operator.release.model.revisions import is_rejected
from hotupgrade_operator.release.rollout import plan
from hotupgrade_operator.release.rollout.actions.pod_commands import STARTED
from hotupgrade_operator.release.rollout.decision import Goal
from tests.worlds.examples import ARTIFACTS, LAST
from tests.worlds.histories import examples, play
from tests.worlds.world import BAD, GOOD, spec, world

FIRST = msgspec.structs.replace(GOOD, sha256="6" * 64, version="6")  # after any history
CANARY = [Step(set_pods=1), Step(pause=Pause()), Step(set_weight=50), Step(set_pods="100%")]
TIMED = [Step(set_pods=2), Step(pause=Pause(duration_seconds=30))]
NO_SUCH_METRIC = [Step(analysis=StepAnalysis(metrics=["errors"]))]
STRATEGIES = (
    Strategy(),
    Strategy(max_concurrent="100%", steps=CANARY),
    Strategy(steps=TIMED),
    Strategy(early_start=EarlyStart()),
    Strategy(steps=NO_SUCH_METRIC),  # refused
    Strategy(type=StrategyType.HOT_ONLY),
    Strategy(type=StrategyType.ROLLING_UPDATE),
)
PODS = 3
MOST_RECONCILES, QUIET_RECONCILES = 100, 3
FAILURES = (
    FailureReason.NOT_HOT_CAPABLE,
    FailureReason.PROBE_FAILED,
    FailureReason.RESOURCE_SHORTAGE,
)
pods = st.integers(0, PODS - 1)


class Histories(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.world = world(None, pods=PODS)
        self.count = 0
        self.wanted: Artifact | None = None  # by the last spec that was not refused
        self.promoted = False  # since then

    @initialize()
    def begins(self) -> None:
        self.world.settle()

    @rule(
        artifact=st.sampled_from(ARTIFACTS),
        strategy=st.sampled_from(STRATEGIES),
        paused=st.sampled_from((False, False, True)),
    )
    def spec_is_edited(self, artifact: Artifact | None, strategy: Strategy, paused: bool) -> None:
        self.world.apply(spec(artifact, strategy=strategy, paused=paused))
        self.reconciles()
        status = self.world.seen.status
        if status.accepted_generation == self.world.seen.generation and artifact != self.wanted:
            self.wanted, self.promoted = artifact, False

    @rule()
    def hot_upgrade_is_created_again(self) -> None:
        """By the same manifest: all that was known of it is gone."""
        self.count += 1
        w = self.world
        w.lose_status(uid=f"u{self.count}")
        self.wanted, self.promoted = None, False

    @rule(verb=st.sampled_from(Verb))
    def somebody_asks(self, verb: Verb) -> None:
        self.count += 1
        self.world.request(f"{verb}/{self.count}")
        self.promoted |= verb in (Verb.PROMOTE, Verb.PROMOTE_FULL)
        self.reconciles()

    @rule()
    def reconciles(self) -> None:
        self.check(self.world.reconcile())

    @rule(actions=st.integers(0, 6), written=st.booleans())
    def operator_is_killed(self, actions: int, written: bool) -> None:
        """Before the status was written, or after so many actions."""
        if not written:
            make_plan(self.world.wanted)
            return
        made = self.world.decide()
        self.check(made)
        for action in made.actions[:actions]:
            self.world.carry_out(action)

    @rule()
    def pods_get_on(self) -> None:
        self.world.finish()

    @rule(seconds=st.sampled_from((1, 31, 61, 601)))
    def time_goes_by(self, seconds: int) -> None:
        self.world.wait(seconds)

    @precondition(lambda self: self.world.seen.workload.rolling)
    @rule()
    def workload_replaces_a_pod(self) -> None:
        self.world.roll_one()

    @rule(image=st.sampled_from(("app:1", "app:2")))
    def image_is_rolled_out(self, image: str) -> None:
        self.world.roll_out(image)

    @rule(index=pods)
    def pod_is_deleted(self, index: int) -> None:
        self.world.replace_pod(self.world.seen.pods[index])

    @rule(index=pods, capable=st.booleans())
    def pod_can_be_upgraded_hot_or_not(self, index: int, capable: bool) -> None:
        self.world.change(self.world.seen.pods[index], hot_capable=capable, reason="no seccomp")

    @rule(index=pods, ready=st.booleans(), crashes=st.booleans())
    def launcher_falls_silent(self, index: int, ready: bool, crashes: bool) -> None:
        self.world.stop_launcher(self.world.seen.pods[index].name, ready, crashes)

    @rule(index=pods)
    def launcher_answers_again(self, index: int) -> None:
        self.world.restart_container(self.world.seen.pods[index].name)

    @rule(crashes=st.booleans())
    def bad_version_crashes_at_its_start_or_is_never_ready(self, crashes: bool) -> None:
        self.world.bad_crashes = crashes

    @precondition(lambda self: self.world.seen.workload.token)
    @rule()
    def somebody_else_reverts_the_pod_template(self) -> None:
        self.world.undo_rolling_update()

    @rule(
        index=pods,
        reason=st.sampled_from(FAILURES),
    )
    def upgrade_of_a_pod_fails(self, index: int, reason: FailureReason) -> None:
        found = self.world.seen.pods[index]
        progress = found.agent.progress if found.agent else None
        if found.agent is None or progress is None:
            return
        if progress.state in (PodState.WATCHING, PodState.HOLDING):
            self.world.progress(found, state=PodState.FAILED, reason=reason, weight=0)
            self.world.change(found, revision=found.agent.committed_revision)

    def check(self, made: plan.Plan) -> None:
        """What no plan may hold."""
        status, seen = self.world.seen.status, self.world.seen
        for action in made.actions:
            if isinstance(action, StartUpgrade):
                assert not is_rejected(status, action.target.revision, status.accepted_generation)
                assert made.goal in (Goal.UPGRADE, Goal.ROLL_BACK)
                forward = action.target.revision != status.stable_revision
                assert not (seen.spec.paused and forward)
        first_step = seen.spec.strategy.steps == CANARY and not self.promoted
        begun = [a for a in made.actions if isinstance(a, StartUpgrade) and a.awaits_promotion]
        if first_step and begun:
            assert made.rollout_states.number(*STARTED) + len(begun) == 1

    @invariant()
    def no_agent_is_told_the_same_twice(self) -> None:
        assert sorted(self.world.started) == sorted(set(self.world.started))

    def teardown(self) -> None:
        """All is well from here on."""
        w = self.world
        for found in w.seen.pods:
            w.change(found, hot_capable=True, reason="")
            w.restart_container(found.name)
        w.request("")
        for artifact, expected in ((FIRST, FIRST), (BAD, FIRST), (LAST, LAST), (None, None)):
            w.apply(spec(artifact))
            self.until_settled()
            assert w.programs() == {revision_of(expected)}, (artifact, w.seen.status)
            ready = w.condition("Ready")
            good = artifact is expected
            assert ready == (("True", "Upgraded") if good else ("False", "ProbeFailed"))
        for found in w.seen.pods:  # but that the stable version crashes
            w.stop_launcher(found.name)
        w.apply(spec(LAST))
        self.until_settled()
        assert w.programs() == {revision_of(LAST)}, w.seen.status
        assert w.condition("Ready") == ("True", "Upgraded")

    def until_settled(self) -> None:
        w, quiet = self.world, 0
        for _ in range(MOST_RECONCILES):
            written = w.writes
            made = w.reconcile()
            rests = not (made.actions or w.seen.workload.rolling or w.writes > written)
            quiet = quiet + 1 if rests else 0
            if quiet == QUIET_RECONCILES:
                return
            w.finish()
            w.roll_one()
            w.wait(30)
            if w.seen.status.paused:
                self.count += 1
                w.request(f"resume/{self.count}")
        raise AssertionError(f"it never comes to rest: {w.seen.status}")


@examples(in_ci=30, in_all=150)
def test_any_history_keeps_the_rules_and_comes_to_rest(count: int) -> None:
    play(Histories, count, steps=25)
