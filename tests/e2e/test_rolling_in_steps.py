"""A followed image that cannot go hot replaces pods step by step, and its analysis applies."""

from dataclasses import replace

import pytest

from tests.e2e import manifests
from tests.e2e.cluster import TIMEOUT
from tests.e2e.followed_image import FOLLOWS, rolled_out
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import Namespace
from tests.e2e.prometheus import Prometheus, analysed
from tests.e2e.registry import PULL_SECRET, Registry, pull_secret
from tests.e2e.workload import response

pytestmark = pytest.mark.long

ONE = {"name": "one", "query": "vector(1)"}


@pytest.mark.parametrize(
    ("kind", "old", "env"),
    [
        ("Deployment", 1, []),
        ("Deployment", 1, [{"name": "MORE", "value": "1"}]),
        ("StatefulSet", 1, []),
        ("DaemonSet", 0, []),
    ],
)
def test_failed_analysis_brings_the_old_pods_back_and_a_good_image_arrives(
    kind, old, env, namespace: Namespace, images: Registry, prometheus: Prometheus
) -> None:
    first, second = images.push("follow-1", "v2"), images.push("follow-2", "v4")
    steps = ({"setPods": 1}, {"pause": {}})
    server, options = replace(GO, image=first), Options(steps=steps, pull_secrets=(PULL_SECRET,))
    workload = manifests.deployment("web", server, options, kind)
    (app,) = workload["spec"]["template"]["spec"]["containers"]
    if not env:
        app["lifecycle"] = {"postStart": {"sleep": {"seconds": 1}}}  # only a new pod runs it
    wanted = manifests.hot_upgrade("web", server, options, FOLLOWS, kind)
    namespace.apply(pull_secret(), wanted, workload)
    namespace.kubectl("rollout", "status", f"{kind}/web", TIMEOUT)
    namespace.until_condition("web", "Ready", "Upgraded")

    def until_pods_run(*versions: str) -> None:
        def have_arrived() -> bool:
            pods = namespace.pods("web")
            return all(pod.ready for pod in pods) and sorted(map(response, pods)) == [*versions]

        namespace.until(f"the pods run {versions}", have_arrived)

    app |= {"image": second, "env": [*app.get("env", []), *env]}
    namespace.apply(workload)
    namespace.until_condition("web", "Ready", "Paused")
    until_pods_run(*["v2"] * old, "v4")

    namespace.apply(analysed(wanted, prometheus, ONE, "result < 1"))
    namespace.until_condition("web", "Ready", "AnalysisFailed")
    until_pods_run(*["v2"] * (old + 1))

    namespace.apply(analysed(wanted, prometheus, ONE, "result == 1"))
    namespace.until_condition("web", "Ready", "Paused")
    namespace.request("web", "promote")
    namespace.until_condition("web", "Ready", "Upgraded")
    rolled_out(namespace, kind)
    until_pods_run(*["v4"] * (old + 1))
