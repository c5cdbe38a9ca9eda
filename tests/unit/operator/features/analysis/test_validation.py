"""Validation of spec.analysis and of analysis steps."""

import msgspec
import pytest

from hotupgrade_api.analysis import Analysis, AnalysisProvider, Metric, Prometheus
from hotupgrade_api.strategy import Pause, Step, StepAnalysis, Strategy
from hotupgrade_operator.features.analysis.validation import AnalysisHosts, analysis_problem
from hotupgrade_operator.runtime.allowed_requests import AllowedHosts
from tests.worlds.world import GOOD, spec

ERRORS = Metric(name="errors", query='up{pod=~"$(pods)"}', success="result < 0.1")


def analysis(*metrics: Metric, address: str = "http://p:9090") -> Analysis:
    provider = AnalysisProvider(prometheus=Prometheus(address=address))
    return Analysis(provider=provider, metrics=list(metrics))


def metric(**fields: str) -> Metric:
    whole = {"name": "errors", "query": "up", "success": "result < 1", **fields}
    return Metric(**whole)


def measure(*names: str) -> Step:
    return Step(analysis=StepAnalysis(metrics=list(names)))


def test_valid_analysis_is_accepted() -> None:
    steps = [Step(set_pods=1), measure("errors"), Step(set_weight=50), measure("errors")]
    good = spec(GOOD, analysis=analysis(ERRORS), strategy=Strategy(steps=steps))
    assert analysis_problem(good) == ""


@pytest.mark.parametrize(
    ("wrong", "why"),
    [
        (analysis(ERRORS, ERRORS), "metrics[1].name is 'errors', as that of another"),
        (
            analysis(metric(query="up{a='$(pod)'}")),
            "metrics[0].query has $(pod): must be one of $(namespace), $(",
        ),
        (
            analysis(metric(success="result <")),
            "metrics[0].success: cannot read",
        ),
        (analysis(ERRORS, metric(name="b", failure="x > 1")), "metrics[1].failure: cannot read"),
        (analysis(metric(success="result < stable")), "undeclared reference to 'stable'"),
        (analysis(metric(success="result * 2")), "found no matching overload"),
        (analysis(ERRORS, address="http://169.254.169.254"), "prometheus.address: 169.254.169.254"),
        (
            analysis(ERRORS, address="http://localhost@evil"),
            "address: a URL with a user",
        ),
    ],
)
def test_problem_of_a_metric_or_the_server_is_reported(wrong: Analysis, why: str) -> None:
    assert why in analysis_problem(spec(GOOD, analysis=wrong))


def test_compare_with_defines_the_variables_of_the_stable_revision() -> None:
    compared = metric(success="result < stable * 1.1", compare_with="stable")
    assert analysis_problem(spec(GOOD, analysis=analysis(compared))) == ""


def test_prometheus_server_must_be_allowed() -> None:
    whole = spec(GOOD, analysis=analysis(ERRORS))
    assert analysis_problem(whole, AnalysisHosts()) == ""
    assert "p:9090 is not among the hosts" in analysis_problem(
        whole, AnalysisHosts(AllowedHosts.parse("q:9090"))
    )


@pytest.mark.parametrize(
    ("steps", "why"),
    [
        ([Step(set_pods=1), measure("latency")], "steps[1].analysis.metrics has 'latency'"),
        ([Step(set_pods=1), measure()], "steps[1].analysis.metrics is empty: must have one"),
        ([measure("errors")], "steps[0].analysis comes before any pod is upgraded"),
        ([Step(pause=Pause()), Step(set_weight=0), measure("errors")], "steps[2].analysis comes"),
    ],
)
def test_problem_of_an_analysis_step_is_reported(steps: list[Step], why: str) -> None:
    wrong = spec(GOOD, analysis=analysis(ERRORS), strategy=Strategy(steps=steps))
    assert why in analysis_problem(wrong)


def test_analysis_step_requires_spec_analysis() -> None:
    steps = [Step(set_pods=1), measure("errors")]
    assert "there is no spec.analysis" in analysis_problem(
        spec(GOOD, strategy=Strategy(steps=steps))
    )


SERVER = {"address": "http://p:9090"}
PROMETHEUS = {"provider": {"prometheus": SERVER}}
WEBHOOK = {"provider": {"webhook": {"url": "http://tests/smoke?suite=a"}}}
PROCESS = {"provider": {"process": {}}}
RANKED = {**PROMETHEUS, "query": 'rate(x{pod=~"$(pods)"}[1m])', "compareWith": "stable"}


def with_metric(fields, *steps):
    wanted = msgspec.convert({"metrics": [{"name": "m", **fields}]}, Analysis)
    return spec(GOOD, analysis=wanted, strategy=Strategy(steps=list(steps)))


def with_headers(headers):
    provider = {"prometheus": {**SERVER, "headers": headers}}
    return {"provider": provider, "query": "up", "success": "result > 0"}


@pytest.mark.parametrize(
    "fields",
    [
        RANKED,
        PROCESS,
        {**WEBHOOK, "success": "status == 200 && body.checks.all(c, c.result == 'pass')"},
        with_headers({"X-Scope-OrgID": "a|b"}),
    ],
)
def test_each_kind_of_metric_is_accepted(fields) -> None:
    assert analysis_problem(with_metric(fields)) == ""


@pytest.mark.parametrize(
    ("fields", "why"),
    [
        ({"query": "up"}, "provider is missing"),
        (PROMETHEUS, "query is missing"),
        ({**PROMETHEUS, "query": "up"}, "success is missing"),
        ({**RANKED, "query": "up"}, "query is the same for both versions"),
        ({**RANKED, "failure": "result > 1"}, "failure is set: must be left out with a rank test"),
        ({**RANKED, "success": "result < 1", "rankTest": {}}, "rankTest is set"),
        ({**RANKED, "rankTest": {"windowSeconds": 300}}, "range of 60 s: must be 600 or more"),
        ({**PROCESS, "success": "result < 1"}, "success is set: must be left out"),
        (WEBHOOK, "success is missing: must be a condition, such as `status == 200`"),
        ({**WEBHOOK, "query": "up"}, "query is set: must be left out with provider webhook"),
        ({**WEBHOOK, "success": "result < 1"}, "the variables are body, status"),
        ({**WEBHOOK, "success": "body.a + body.a == ''"}, "success: cannot read"),
        ({**WEBHOOK, "success": "body.all(a, body.all(b, a == b))"}, "must have 1 of all"),
        ({**WEBHOOK, "success": "body.all(a, [body] != [body, body])"}, "body 3 times at most"),
        (with_headers({"Authorization": "Bearer x"}), "must be in the Secret"),
        (with_headers({"Host": "other"}), "which the operator sets"),
        (with_headers({"X-A": "a\r\nX-B: b"}), "with a value of one line"),
        (with_headers({"X:A": "a"}), "must be a header's name"),
    ],
)
def test_field_that_is_missing_or_would_be_ignored_is_reported(fields, why) -> None:
    problem = analysis_problem(with_metric(fields))
    assert problem.startswith("spec.analysis.metrics[0].")
    assert why in problem


def test_webhook_needs_a_host_of_its_own_list_and_may_come_before_any_pod() -> None:
    gate = with_metric({**WEBHOOK, "success": "status == 200"}, measure("m"))
    assert analysis_problem(gate, AnalysisHosts(webhook=AllowedHosts.parse("tests"))) == ""
    none = AnalysisHosts(webhook=AllowedHosts.parse(""))
    assert "analysis.webhook.allowedHosts" in analysis_problem(gate, none)


def test_empty_analysis_is_refused() -> None:
    assert "metrics is empty" in analysis_problem(spec(GOOD, analysis=Analysis()))
