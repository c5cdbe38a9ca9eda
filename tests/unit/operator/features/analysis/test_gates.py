"""Webhooks: the verdict in an answer, and when a gate is asked."""

import json

import msgspec
import pytest

from hotupgrade_api.analysis import AnalysisProvider, AnalysisWebhook, Metric
from hotupgrade_api.analysis_status import MetricPhase
from hotupgrade_api.strategy import Step
from hotupgrade_operator.features.analysis.evaluation import Outcome
from hotupgrade_operator.features.analysis.webhook import MAX_BODY_BYTES, MAX_VALUES, judge
from hotupgrade_operator.release.model.actions import StartRollingUpdate, StartUpgrade
from tests.worlds.analysed_upgrade import FOREVER, MEASURE, WINDOW, watched

GOOD, BAD, ERROR = Outcome.GOOD, Outcome.BAD, Outcome.ERROR
WEBHOOK = AnalysisProvider(webhook=AnalysisWebhook(url="http://tests/gate"))
GATE = Metric(name="errors", provider=WEBHOOK, success="status == 200", interval_seconds=10)
PRIVATE = "what only that server knows"


@pytest.mark.parametrize(
    ("success", "status", "body", "outcome"),
    [
        ("status == 200", 200, b"<html>", GOOD),
        ("status < 300", 500, b"", BAD),
        ("status == 200", 403, b"", BAD),
        ("status == 200 && body.ok", 500, b"a stack trace", BAD),
        ("true", 202, b"", Outcome.PENDING),
        *(("true", status, b"", ERROR) for status in (302, 401, 404, 429, 503)),
        ("body.result == 'pass'", 200, b'\xef\xbb\xbf{"result": "pass"}', GOOD),
        ("body.result in ['pass', 'skip']", 200, {"result": PRIVATE}, BAD),
        ("body.failed == 0 && body.p99 < 1", 200, {"failed": 0, "p99": 0.5}, GOOD),
        ("body['error-rate'] < 0.5", 200, {"error-rate": 0}, GOOD),
        ("body.all(c, c.ok) && size(body) > 0", 200, [{"ok": True}, {"ok": False}], BAD),
        ("has(body.error) ? body.error == null : true", 200, {"error": None}, GOOD),
        ("body[body.key]", 200, {"key": PRIVATE}, ERROR),
        ("body.ok", 200, {"ok": PRIVATE}, ERROR),
        ("body.n > 0", 200, {"n": 10**30}, ERROR),
        ("body.ok", 200, PRIVATE.encode(), ERROR),
        ("body.ok", 200, b"[" * 5000 + b"]" * 5000, ERROR),
        ("size(body) > 0", 200, [0] * MAX_VALUES, ERROR),
        ("size(body) > 0", 200, "x" * MAX_BODY_BYTES, ERROR),
    ],
    ids=lambda value: str(value)[:30],
)
def test_verdict(success, status, body, outcome) -> None:
    raw = body if isinstance(body, bytes) else json.dumps(body).encode()
    found = judge(Metric(name="m", success=success), status, raw)
    assert found.outcome is outcome, found
    assert PRIVATE not in found.message + found.value


def test_gate_before_the_first_pod_holds_until_it_decides_and_is_not_asked_afterwards() -> None:
    w = watched(MEASURE, metric=GATE)
    w.outcome = Outcome.PENDING
    w.run(700)
    assert (w.did(StartUpgrade), w.phase()) == (0, MetricPhase.RUNNING)
    assert w.condition("Stalled").status == "False"
    assert len({each.request.id for each in w.asked}) == 1
    w.outcome = GOOD
    w.run(15)
    asked = len(w.asked)
    w.run(WINDOW + 15)
    assert (w.condition("Ready").status, len(w.asked)) == ("True", asked)


def test_gate_is_asked_only_in_its_step_and_learns_the_pods() -> None:
    w = watched(Step(set_pods=1), Step(set_weight=10), FOREVER, MEASURE, metric=GATE)
    w.outcome = BAD
    w.run(60)
    assert w.asked == []
    w.request("promote")
    w.run(5)
    (request,) = [each.request for each in w.asked]
    assert [(pod.name, pod.weight) for pod in request.new.pods] == [("web-0", 10)]
    assert [pod.weight for pod in request.stable.pods] == [90, 100, 100, 100]
    assert w.condition("Ready").reason == "AnalysisFailed"


def test_promote_passes_a_gate_that_has_not_decided() -> None:
    w = watched(MEASURE, metric=GATE)
    w.outcome = Outcome.PENDING
    w.run(5)
    w.request("promote")
    w.run(WINDOW + 15)
    assert (w.condition("Ready").status, w.phase()) == ("True", MetricPhase.WAIVED)


def test_gate_also_holds_the_rolling_update_of_pods_that_cannot_be_upgraded_hot() -> None:
    w = watched(MEASURE, metric=GATE)
    for pod in w.world.seen.pods:
        agent = msgspec.structs.replace(pod.agent, hot_capable=False)
        w.world.put(msgspec.structs.replace(pod, agent=agent))
    w.outcome = Outcome.PENDING
    w.run(30)
    assert w.did(StartRollingUpdate) == 0
    w.outcome = GOOD
    w.run(15)
    assert w.did(StartRollingUpdate) > 0


def test_webhook_that_no_step_names_is_called_during_the_whole_upgrade() -> None:
    w = watched(metric=GATE)
    w.run(WINDOW + 15)
    assert (w.condition("Ready").status, len(w.asked) > 4) == ("True", True)


def test_rank_test_waits_for_a_whole_window_and_not_for_one_with_a_rejected_version() -> None:
    w = watched(metric=Metric(name="errors", query="x{$(pods)}", compare_with="stable"))
    w.outcome = BAD
    w.run(600)
    assert w.asked == []
    w.run(30)
    rejected_at = w.world.seen.status.history[-1].time
    assert w.world.seen.status.analysis[0].success == "at most 10 % higher than the stable version"
    w.request("retry")
    w.run(5)
    assert w.world.seen.status.stable_since == rejected_at
