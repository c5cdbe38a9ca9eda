"""Without a metric, a version that fails more requests than the one before is rolled back."""

import asyncio
import re
from collections import defaultdict
from functools import partial

import pytest
from msgspec import structs

from hotupgrade_api.analysis import (
    Analysis,
    AnalysisProvider,
    DefaultErrors,
    Metric,
    ProcessComparison,
)
from hotupgrade_api.analysis_status import NO_ERRORS, ErrorsPhase
from hotupgrade_api.handoff import Handoff
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.strategy import EarlyStart, Pause, Step, Strategy, StrategyType
from hotupgrade_operator.features.analysis import processes
from hotupgrade_operator.features.analysis.evaluation import Evaluation, Outcome
from hotupgrade_operator.features.analysis.request_comparison import Criterion
from hotupgrade_operator.features.analysis.request_plan import criteria_of, survey_of
from hotupgrade_operator.features.analysis.validation import analysis_problem
from hotupgrade_operator.features.analysis.verdict import MAX_WAIT_SECONDS
from hotupgrade_operator.release.model.actions import SetWeight
from hotupgrade_operator.release.status.events import events
from hotupgrade_operator.release.wanted.spec.app_metrics import metrics_search
from tests.worlds.analysed_upgrade import ERRORS, PROVIDER
from tests.worlds.counted_world import TICK, Counted, no_metrics
from tests.worlds.followed_image import FOLLOWS, upgraded
from tests.worlds.image_world import image_world
from tests.worlds.rolling import NEW, not_capable
from tests.worlds.stopping_world import CLAIMS, stopping
from tests.worlds.world import BAD, GOOD, spec, world

WINDOW = 20
AT_ONCE = Strategy(max_concurrent="100%", early_start=EarlyStart(first_wave_seconds=0))
OFF = Analysis(errors=DefaultErrors(enabled=False))
HANDOFF = Handoff(rollback_window_seconds=WINDOW)


@pytest.fixture
def counted():
    made = []

    def make(w=None, pods=4, analysis=None, strategy=AT_ONCE, **traffic):
        w = w or world(GOOD, pods, strategy=strategy, handoff=HANDOFF, analysis=analysis)
        made.append(Counted(w, **traffic))
        return made[-1]

    yield make
    for each in made:
        each.close()
        assert (each.connections, each.loop.errors) == (0, [])


def is_stable(c):
    return lambda: bool(c.world.seen.status.conditions) and c.world.condition("Ready")[0] == "True"


def test_version_that_fails_a_fifth_is_rolled_back_within_five_seconds(counted):
    c = counted(old=0.005, new=0.2)
    assert c.run(WINDOW, until=c.is_rejected) <= 5.5  # its first user comes after 0.5 s
    c.world.settle()
    assert c.world.condition("Ready") == ("False", "AnalysisFailed")
    assert {pod.agent.revision for pod in c.world.seen.pods} == {"image"}
    message = c.world.message("Ready")
    assert f"failed {c.errors.errors} of {c.errors.requests} requests (20 %); " in message
    assert f"failed 120 of {c.errors.stable_requests} (0.5 %)" in message


@pytest.mark.parametrize(
    ("traffic", "phase", "text"),
    [
        ({"old": 0.3, "new": 0.3}, ErrorsPhase.WATCHED, "requests (30 %); "),
        ({"load": 0.1, "new": 1}, ErrorsPhase.NOT_WATCHED, "each needs 20, so send more"),
    ],
)
def test_release_takes_as_long_as_without_it(counted, traffic, phase, text):
    c, plain = counted(**traffic), counted(analysis=OFF, new=1)
    assert c.run(60, until=is_stable(c)) == plain.run(60, until=is_stable(plain)) < 60
    assert [type(each) for each in c.actions] == [type(each) for each in plain.actions]
    assert (c.errors.phase, plain.errors, plain.calls) == (phase, NO_ERRORS, 0)
    assert text in c.errors.message
    c.run(1)
    calls = c.calls
    c.run(10)
    assert (c.calls, c.connections) == (calls, 0), "nothing is read between releases"


async def malformed():
    return b'{"new": {"requests": -1}}'


@pytest.mark.parametrize(
    ("answer", "text"),
    [
        (no_metrics, "web-0: no metrics; count requests in the app, or name the place"),
        (malformed, "web-0: its agent reports no counts"),
    ],
)
def test_status_says_why_errors_were_not_watched(counted, answer, text):
    c = counted(new=1)
    c.answers_with = answer
    assert c.run(60, until=is_stable(c)) < 60
    assert c.errors.message.startswith(f"errors were not watched: {text}")


def test_agent_that_never_answers_gets_one_request_and_delays_nothing(counted):
    c = counted()
    c.answers_with = asyncio.Event().wait
    assert c.run(60, until=is_stable(c)) <= WINDOW + 3
    assert c.calls == 4


def test_tolerance_is_a_setting_that_holds_no_process(counted):
    tolerant = Analysis(errors=DefaultErrors(tolerance_percent=1000))
    assert analysis_problem(spec(GOOD, analysis=tolerant)) == ""
    c = counted(analysis=tolerant, strategy=Strategy(max_concurrent="100%"), old=0.05, new=0.3)
    c.run(WINDOW)
    assert (c.errors.phase, c.is_rejected()) == (ErrorsPhase.WATCHED, False)
    assert not any(isinstance(each, SetWeight) for each in c.actions)


@pytest.mark.parametrize(
    "strategy",
    [
        Strategy(max_concurrent=1),
        Strategy(max_concurrent="100%", steps=[Step(set_weight=25), Step(pause=Pause())]),
        Strategy(steps=[Step(set_pods=1), Step(pause=Pause())]),
    ],
)
def test_it_works_in_a_wave_at_a_weight_and_beside_a_written_analysis(counted, strategy):
    written = Analysis(provider=PROVIDER, metrics=[ERRORS]) if strategy.steps else None
    c = counted(strategy=strategy, analysis=written, new=0.5)
    assert c.run(WINDOW, until=c.is_rejected) <= 8  # the new version gets 10 requests a second
    assert c.errors.phase is ErrorsPhase.FAILED


def test_outage_during_a_canary_is_not_blamed_on_it(counted):
    c = counted(strategy=Strategy(steps=[Step(set_pods=1), Step(pause=Pause())]))
    c.run(10)
    c.old = c.new = 0.5
    c.run(60)
    assert not c.is_rejected()


def test_followed_image_is_rolled_back_and_its_rollout_stays_held(counted):
    w = image_world(FOLLOWS, strategy=AT_ONCE, handoff=HANDOFF)
    w.settle()
    c = counted(w, new=0.5)
    w.set_image("app:2")
    c.run(WINDOW, until=c.is_rejected, then=w.run_containers)
    c.run(3, then=w.finish)
    assert w.condition("Ready") == ("False", "AnalysisFailed")
    assert "requests (50 %)" in w.seen.workload.hold.failure


def test_fallback_stops_at_its_first_pods_and_goes_back(counted):
    c = counted(strategy=Strategy(type=StrategyType.ROLLING_UPDATE), new=0.5)
    c.run(2)
    assert c.world.roll_one()
    assert c.run(WINDOW, until=c.is_rejected) < 7
    c.run(10, then=lambda: (c.world.finish(), c.world.roll_one()))
    assert c.world.condition("Ready") == ("False", "AnalysisFailed")
    assert {pod.agent.revision for pod in c.world.seen.pods} == {"image"}


def test_new_operator_goes_on_from_the_counters(counted):
    c = counted(new=0.5)
    c.run(3)
    c.restart_operator()
    assert c.run(WINDOW, until=c.is_rejected) <= 5


@pytest.mark.parametrize("strategy", [AT_ONCE, Strategy(max_concurrent="100%")])
def test_window_that_has_ended_without_an_operator_gets_its_verdict(counted, strategy):
    c = counted(strategy=strategy, new=0.3)
    c.run(2.5)
    c.without_operator(2 * WINDOW)
    if strategy is not AT_ONCE:
        c.world.finish()  # each agent has ended its own window
    assert c.run(WINDOW, until=c.is_rejected) <= 8
    assert c.errors.requests > 2 * WINDOW * c.load, "with what was counted meanwhile"


def test_upgrade_that_no_operator_has_read_is_compared_with_what_its_agents_have_kept(counted):
    c = counted(strategy=Strategy(max_concurrent="100%"), new=0.3)
    c.run(TICK)
    c.without_operator(2 * WINDOW)
    c.world.finish()
    assert (c.calls, c.errors) == (0, NO_ERRORS)
    assert c.run(WINDOW, until=c.is_rejected) <= 8


def test_time_without_an_operator_is_made_up_for_once(counted):
    c, plain = counted(), counted()
    usual = plain.run(60, until=is_stable(plain))
    c.run(7.5)
    c.without_operator(100)
    assert 0 <= 7.5 + c.run(60, until=is_stable(c)) - usual <= 2


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("new", [0, 0.5])
def test_rolling_update_that_ends_at_once_waits_for_its_verdict(counted, new, restarts):
    c = counted(strategy=Strategy(type=StrategyType.ROLLING_UPDATE), new=new)
    c.run(2)
    while c.world.roll_one():
        pass
    if restarts:
        c.without_operator(1)
    assert c.run(WINDOW, until=lambda: c.is_rejected() or is_stable(c)()) <= 8
    assert (c.is_rejected(), c.errors.stable_requests > 600 * c.load) == (new > 0, True)


def test_short_window_waits_for_the_readings_of_a_slow_page(counted):
    handoff = Handoff(rollback_window_seconds=4)
    c = counted(world(GOOD, 2, strategy=AT_ONCE, handoff=handoff), new=0.3)
    c.reading_seconds = 5
    c.run(2 * WINDOW, until=lambda: c.is_rejected() or is_stable(c)())
    assert c.is_rejected()


@pytest.mark.parametrize(("seconds", "restarts"), [(1, False), (1, True), (5, False)])
def test_next_apply_makes_no_version_stable_that_has_no_good_verdict(counted, seconds, restarts):
    """After five seconds the watcher has found the errors, but no plan has seen that yet."""
    rolls = Strategy(type=StrategyType.ROLLING_UPDATE)
    c = counted(strategy=rolls, new=0.5)
    c.run(2)
    while c.world.roll_one():
        pass
    c.run(1)
    for _ in range(seconds):
        c.without_plan(1)
    if restarts:
        c.restart_operator()
    c.world.apply(spec(BAD, strategy=rolls, handoff=HANDOFF))
    c.run(1)
    status = c.world.seen.status
    assert status.stable_revision == "image"
    assert [each.result for each in status.upgrades] == ["Stable", "Superseded", ""]


def test_next_apply_makes_a_version_stable_whose_verdict_was_good(counted):
    c = counted()
    c.run(60, until=lambda: all(pod.state is PodState.COMMITTED for pod in c.world.seen.pods))
    assert c.world.seen.status.stable_revision == "image"
    c.world.apply(spec(BAD, strategy=AT_ONCE, handoff=HANDOFF))
    c.run(TICK)
    assert c.world.seen.status.stable_revision == NEW


def test_failure_counts_if_the_clock_of_the_last_operator_was_ahead(counted):
    c = counted(new=0.5)
    c.run(2.5)
    c.restart_operator()
    c.world.write(
        structs.replace(
            c.world.seen.status, errors=structs.replace(c.errors, read_at="2100-01-01T00:00:00Z")
        )
    )
    assert c.run(WINDOW, until=c.is_rejected) <= 5


@pytest.mark.parametrize("answer", [asyncio.Event().wait, malformed])
def test_rolling_update_ends_although_no_agent_gives_counts(counted, answer):
    c = counted(strategy=Strategy(type=StrategyType.ROLLING_UPDATE))
    c.answers_with = answer
    c.run(2)
    while c.world.roll_one():
        pass
    assert c.run(60, until=is_stable(c)) <= MAX_WAIT_SECONDS + 1
    assert "; errors were not watched: " in c.world.message("Ready")


def test_rolling_update_of_an_app_without_counters_waits_for_nothing(counted):
    c = counted(strategy=Strategy(type=StrategyType.ROLLING_UPDATE))
    c.answers_with = no_metrics
    c.run(2)
    while c.world.roll_one():
        pass
    assert c.run(WINDOW, until=is_stable(c)) == TICK


@pytest.mark.parametrize(
    ("traffic", "ending", "warns"),
    [
        ({"load": 30}, r"0 of 2,\d\d\d requests failed", False),
        (
            {"old": 0.1, "new": 0.1},
            r"\d+ of \d+ requests failed, and 2,4\d\d of 24,\d+ before.*",
            False,
        ),
        ({"load": 0.1}, r"errors were not watched: .* each needs 20, so send more.*", True),
        (
            {"analysis": OFF},
            r"errors were not watched: spec.analysis.errors.enabled is false",
            False,
        ),
    ],
)
def test_success_ends_with_what_was_seen_and_warns_once_if_that_is_nothing(
    counted, traffic, ending, warns
):
    c, found = counted(**traffic), []
    c.run(WINDOW + 10, then=lambda: found.extend(events(c.world.planned.seen, c.world.seen.status)))
    assert re.fullmatch(f"4 of 4 pods run version 2; {ending}", c.world.message("Ready"))
    assert [each.reason for each in found if each.warning] == ["ErrorsNotWatched"] * warns


def test_success_names_the_version_that_it_has_replaced(counted):
    c = counted(world(BAD, strategy=AT_ONCE, handoff=HANDOFF))
    c.world.decide()
    c.world.apply(spec(GOOD, strategy=AT_ONCE, handoff=HANDOFF))
    c.run(60, until=is_stable(c))
    assert "; a later apply has replaced 3, whose release had not" in c.world.message("Ready")


@pytest.mark.parametrize("is_outage", [True, False])
def test_status_says_if_the_previous_version_fails_as_often_afterwards(counted, is_outage):
    c = counted(new=0.5)
    c.run(WINDOW, until=c.is_rejected)
    c.old = 0.5 if is_outage else 0
    c.run(40, then=c.world.finish)
    again = "again with `kubectl hotupgrade retry web --namespace default`"
    assert (again in c.world.message("Ready"), c.connections) == (is_outage, 0)
    c.old = c.new = 0
    c.world.request("retry/1")
    assert c.run(60, until=is_stable(c)) < 60
    assert (c.errors.phase, c.errors.after_rollback) == (ErrorsPhase.WATCHED, "")


def test_version_that_cannot_go_back_only_stops_further_pods_until_it_is_promoted(counted):
    w = stopping(GOOD, top=CLAIMS)
    c = counted(w, new=0.5)
    c.run(30, until=lambda: bool(c.calls), then=w.finish)
    c.run(WINDOW, until=c.is_rejected)
    c.run(20, then=w.finish)
    assert w.condition("Halted") == ("True", "AnalysisFailed")
    assert "`kubectl hotupgrade promote web --namespace default` goes on" in w.message("Ready")
    assert 0 < len(w.stopped) == len(set(w.stopped)) < 3
    w.request("promote/1")
    assert c.run(90, until=is_stable(c), then=w.finish) < 90
    assert (c.errors.phase, len(w.stopped)) == (ErrorsPhase.WAIVED, 3)


def test_promote_does_not_bring_back_a_version_that_was_rolled_back(counted):
    c = counted(new=0.5)
    c.run(WINDOW, until=c.is_rejected)
    c.world.request("promote/1")
    c.run(1)
    assert c.world.seen.status.request_refused.startswith("cannot promote")


def test_cost_does_not_grow_with_the_pods(counted):
    c = counted(pods=60, strategy=Strategy(steps=[Step(set_pods=30), Step(pause=Pause())]))
    c.run(5)
    calls, writes = c.calls, c.world.writes
    c.run(20)
    assert (c.calls - calls, c.world.writes - writes) == (20 * 24, 4)


def process_metric(*measures):
    process = ProcessComparison(measures=list(measures), warm_up_seconds=10)
    return Analysis(metrics=[Metric(name="m", provider=AnalysisProvider(process=process))])


@pytest.mark.parametrize(
    ("traffic", "outcome"),
    [({}, Outcome.GOOD), ({"new": 0.5}, Outcome.BAD), ({"load": 0.01}, Outcome.INCONCLUSIVE)],
)
def test_written_metric_gets_the_same_verdict_and_pauses_without_requests(
    counted, traffic, outcome
):
    analysis = structs.replace(process_metric("Errors"), errors=DefaultErrors(enabled=False))
    c = counted(analysis=analysis, **traffic)
    c.run(2)
    evaluation = partial(c.watcher.evaluation, c.world.seen.key, Criterion("Errors", 50))
    assert evaluation().outcome is Outcome.PENDING
    c.run(65)
    assert evaluation().outcome is outcome


def test_agents_read_histograms_only_if_latency_is_asked_for():
    for measure, wants in (("Latency", True), ("Errors", False)):
        wanted = world(GOOD, analysis=process_metric(measure)).wanted
        assert metrics_search(wanted, wanted.pods[0]).latency is wants


def test_result_of_requests_decides_a_written_metric_like_that_of_any_measure():
    slow, wanted = Evaluation(Outcome.BAD, "over 0.25 s"), ProcessComparison(measures=["Latency"])
    assert criteria_of(wanted) == [Criterion("Latency", 50, 60)]
    assert processes.judge(wanted, {}, [slow]) == slow


def test_many_releases_at_once_keep_no_connection_and_get_ten_requests_a_second(counted):
    c = counted()
    c.run(2)
    w, search = c.world, partial(metrics_search, c.world.planned)
    survey = survey_of(w.planned, w.reconcile(), w.now)

    async def follow_others():
        for number in range(200):
            c.watcher.follow(("other", str(number)), survey, defaultdict(str), search)

    c.loop.run_until_complete(follow_others())
    c.run(3)
    calls = c.calls
    c.run(10)
    assert (c.calls - calls, c.connections) == (pytest.approx(100, abs=1), 0)


@pytest.mark.parametrize("is_held", [True, False])
def test_image_that_its_workload_rolls_out_is_not_called_rolled_back(counted, is_held):
    w = upgraded()
    for pod in w.seen.pods:
        not_capable(w, pod.name)
    c = counted(w, new=0.5)
    w.set_image("app:3")
    c.run(10, then=w.run_containers)
    if not is_held:
        w.release(upgraded=False)
    assert w.roll_one()
    c.run(WINDOW)
    assert (c.calls, c.is_rejected()) == (0, False)


def test_image_that_rolls_in_steps_is_rolled_back(counted):
    steps = Strategy(steps=[Step(set_pods=1), Step(pause=Pause())])
    w = image_world(FOLLOWS, strategy=steps, handoff=HANDOFF)
    w.settle()
    for pod in w.seen.pods:
        not_capable(w, pod.name)
    c = counted(w, new=0.5)
    w.set_image("app:2")
    c.run(WINDOW, until=c.is_rejected, then=w.run_containers)
    c.run(10, then=w.run_containers)
    assert w.condition("Ready") == ("False", "AnalysisFailed")
    assert {pod.first_image for pod in w.seen.pods} == {"app:1"}
