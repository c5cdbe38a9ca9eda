"""Measurements with a Secret: against a real Prometheus with TLS and a login, and a webhook."""

import random
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta

import msgspec
import pytest

from hotupgrade_api.analysis import Analysis
from hotupgrade_api.analysis_status import MetricStatus
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.features.analysis.evaluation import Outcome
from hotupgrade_operator.features.analysis.queries import Upgrade, metric_query
from hotupgrade_operator.features.analysis.webhook import WebhookPod, WebhookVersion
from hotupgrade_operator.objects.kube.timestamps import format_time
from tests.e2e.daemon import running
from tests.functional.launcher_process import free_port
from tests.functional.operator.features.prometheus_server import prometheus_server, vector
from tests.functional.operator.operator_parts import embedded_api, put_secret, query_runner
from tests.third_party import prometheus_tools
from tests.third_party.protected_prometheus import PASSWORD, protect

FLIP = datetime(2026, 1, 1, 0, 30, tzinfo=UTC)
AT = FLIP + timedelta(minutes=10)
BUCKETS = (0.05, 0.1, 0.25, 0.5, 1.0, 2.5, float("inf"))
SLOW_SHARE = {"stable": 0.002, "good": 0.002, "slow": 0.03}  # of the requests, after the flip
P99 = 'histogram_quantile(0.99, sum by (le) (rate(latency_bucket{pod=~"$(pods)"}[1m])))'
UP = {"query": "vector(1)", "success": "result == 1"}


def histograms():
    """In the format of OpenMetrics. Only the tail of the slow pod's latency differs."""
    rng, lines = random.Random(1), []
    for pod, share in SLOW_SHARE.items():
        counts, series = dict.fromkeys(BUCKETS, 0), {bound: [] for bound in BUCKETS}
        for second in range(-720, 615, 15):
            for _ in range(200):
                slow = rng.random() < (share if second > 0 else 0.002)
                latency = rng.lognormvariate(-3, 0.5) + 0.6 * slow
                counts = {bound: n + (latency <= bound) for bound, n in counts.items()}
            for bound, count in counts.items():
                labels = f'pod="{pod}",le="{bound}"'.replace("inf", "+Inf")
                series[bound] += [f"latency_bucket{{{labels}}} {count} {FLIP.timestamp() + second}"]
        lines += [line for each in series.values() for line in each]
    return "\n".join([*lines, "# EOF", ""])


@pytest.fixture(scope="module")
def real(tmp_path_factory):
    folder, port = tmp_path_factory.mktemp("prometheus"), free_port()
    protection, data = protect(folder, "127.0.0.1", port), folder / "data"
    (folder / "samples").write_text(histograms())
    (folder / "config").write_text("{}")
    prometheus_tools.run(
        "promtool", "tsdb", "create-blocks-from", "openmetrics", f"{folder}/samples", str(data)
    )
    command = ["prometheus", f"--config.file={folder}/config", protection.option]
    command += [f"--storage.tsdb.path={data}", f"--web.listen-address=127.0.0.1:{port}"]
    with running(command, folder / "prometheus.log", protection.is_ready):
        yield protection


@asynccontextmanager
async def measurer(secret):
    async with embedded_api() as (server, api):
        await put_secret(server, "app", "login", **{k: v.encode() for k, v in secret.items()})
        runner = query_runner(api)
        yield runner.measurer
        await runner.close()


async def measure(provider, metric, secret, new="good", stable=("stable",)):
    ((kind, server),) = provider.items()
    provider = {kind: {**server, "secretRef": {"name": "login"}}}
    wanted = msgspec.convert({"provider": provider, "metrics": [{"name": "m", **metric}]}, Analysis)
    status = HotUpgradeStatus(
        analysis=[MetricStatus(name="m")], upgrade_started_at=format_time(FLIP)
    )
    versions = (
        WebhookVersion(
            revision="r", version="", pods=[WebhookPod(name=n, ip="", weight=100) for n in names]
        )
        for names in ([new], stable)
    )
    query = metric_query(wanted, wanted.metrics[0], status, Upgrade("app", "web", "u", *versions))
    async with measurer(secret) as made:
        return await made.measure(("app", "web"), query, AT)


@pytest.mark.parametrize(
    ("changes", "why"),
    [
        ({}, ""),
        ({"password": f"\ufeff{PASSWORD}\r\n"}, ""),
        ({"password": "wrong"}, "status 401: the credentials are missing or wrong"),
        ({"ca.crt": ""}, "its certificate is not accepted"),
        ({"tls.crt": "", "tls.key": ""}, "cannot query"),
        ({"ca.crt": "text"}, "cannot use the Secret login: ca.crt must be PEM"),
        ({"tls.key": "text"}, "tls.crt and tls.key must be PEM, and belong together"),
        ({"token": "t"}, "it has token and other credentials"),
    ],
)
async def test_login_and_private_ca(real, changes, why) -> None:
    found = await measure({"prometheus": {"address": real.url}}, UP, real.secret | changes)
    assert found.outcome is (Outcome.ERROR if why else Outcome.GOOD), found
    assert why in found.message
    assert PASSWORD not in found.message


@pytest.mark.parametrize("stable", [["stable"], []], ids=["stable pods", "none left"])
@pytest.mark.parametrize(("pod", "outcome"), [("good", Outcome.GOOD), ("slow", Outcome.BAD)])
async def test_rank_test_finds_a_rise_in_p99_latency(real, stable, pod, outcome) -> None:
    metric = {"query": P99, "compareWith": "stable"}
    found = await measure({"prometheus": {"address": real.url}}, metric, real.secret, pod, stable)
    assert found.outcome is outcome, found
    assert "before: 0.2" in found.value


async def test_rank_test_does_not_compare_pods_with_themselves(real) -> None:
    metric = {"query": P99, "compareWith": "stable"}
    provider = {"prometheus": {"address": real.url}}
    found = await measure(provider, metric, real.secret, "slow", ["slow"])
    assert found.outcome is Outcome.BAD, found


async def test_rank_test_needs_one_series(real) -> None:
    metric = {"query": 'latency_bucket{pod=~"$(pods)"}', "compareWith": "stable"}
    found = await measure({"prometheus": {"address": real.url}}, metric, real.secret)
    assert "7 series: must be one for a rank test" in found.message


async def test_token_and_headers_are_sent_and_those_of_the_secret_count() -> None:
    async with prometheus_server() as server:
        server.body = vector("1")
        headers = {"X-Scope-OrgID": "other", "X-Team": "shop"}
        provider = {"prometheus": {"address": server.address, "headers": headers}}
        await measure(provider, UP, {"token": "abc.def\n", "headers": "x-scope-orgid: own\r\n"})
    (seen,) = server.headers_seen
    assert {name: value for name, value in seen.items() if name[0] in "xX"} == {
        "X-Team": "shop",
        "x-scope-orgid": "own",
    }
    assert seen["Authorization"] == "Bearer abc.def"


async def test_secret_without_a_known_key_is_reported() -> None:
    async with prometheus_server() as server:
        found = await measure({"prometheus": {"address": server.address}}, UP, {"apiKey": "x"})
    assert "it has no known key: must have some of token, username" in found.message
    assert server.asked == []


async def test_webhook_is_not_followed_to_another_server() -> None:
    async with prometheus_server() as first, prometheus_server() as second:
        first.verdict, first.headers = (307, {}), {"Location": f"{second.address}/webhook"}
        provider = {"webhook": {"url": f"{first.address}/webhook?suite=a"}}
        found = await measure(provider, {"success": "true"}, {"token": "t"})
    assert (found.outcome, len(first.called), second.called) == (Outcome.ERROR, 1, [])


async def test_webhook_that_is_not_allowed_is_not_called() -> None:
    async with prometheus_server() as server:
        provider = {"webhook": {"url": f"http://localhost:{server.port}/webhook"}}
        found = await measure(provider, {"success": "true"}, {"token": "t"})
    assert "is not among the hosts" in found.message
    assert server.called == []
