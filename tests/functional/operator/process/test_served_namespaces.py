"""An operator with a list of namespaces asks for nothing in others."""

import asyncio

import pytest

from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.runtime.settings import SettingsError
from tests.functional.kubectl.plugin import SPEC
from tests.functional.operator.operator_parts import Trouble, embedded_api, settings, until
from tests.functional.operator.operator_process import operator


@pytest.mark.parametrize("count", [2, pytest.param(100, marks=pytest.mark.long)])
async def test_listed_namespaces_are_served_although_one_has_no_role(tmp_path, count):
    """100 take more connections than a client has by default."""
    names = [f"team-{number}" for number in range(count)]
    trouble, served = Trouble(roles={"system", *names}), ",".join(["deleted", *names])
    optional = dict.fromkeys(("AUTOSCALING", "ISTIO", "GATEWAY_API", "FOLLOW_IMAGES"), "true")
    async with operator(tmp_path, trouble, SERVED_NAMESPACES=served, **optional) as (found, _):

        def observed(namespace):
            stored = found.server.get("hotupgrades", namespace, "web")
            return stored.get("status", {}).get("observedGeneration")

        for generation in (1, 2):  # by a list, then by a watch
            for name in ("other", *names):
                spec = {**SPEC, "container": f"app-{generation}"}
                whole = {"metadata": {"name": "web"}, "spec": spec}
                await found.server.put(kind_of("hotupgrades"), name, whole)
            await until(lambda wanted=generation: set(map(observed, names)) == {wanted})
        assert observed("other") is None
    assert {path.rpartition("/")[0].rpartition("/")[2] for path in trouble.forbidden} == {"deleted"}


async def test_list_of_one_namespace_leaves_the_pods_of_another():
    async with embedded_api() as (server, api):
        for name in "abc":
            pod = {"metadata": {"name": "web-1", "labels": {LABEL_NAME: "web"}}}
            await server.put(kind_of("pods"), name, pod)
        pods = PodCache(api, ["a", "b"])
        watch = asyncio.create_task(pods.run())
        await until(pods.synced.is_set)
        watch.cancel()
        await asyncio.gather(watch, return_exceptions=True)
    assert [len(pods.pods_of(name, "web")) for name in "abc"] == [1, 1, 0]


@pytest.mark.parametrize("text", ["a,", ",", "team-*", "!a", "Shop", "a b"])
def test_only_names_are_accepted(text):
    """An empty name would stand for all namespaces, and kopf would take others for patterns."""
    with pytest.raises(SettingsError, match="must be names of namespaces"):
        settings(SERVED_NAMESPACES=text)
