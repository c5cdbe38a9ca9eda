"""What the dry runs of a plain and an injected pod show, if the cluster treats them differently."""

import itertools
from dataclasses import replace

import pytest
from msgspec.structs import replace as changed

from hotupgrade_api.injection_status import InjectionStatus
from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.admission.injection.inject import inject, is_injected
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.controller.observe.injection_observer import InjectionObserver
from hotupgrade_operator.controller.short_lived_pods import ShortLivedPods
from hotupgrade_operator.objects.workload_reader import read_spec
from tests.functional.operator.operator_parts import admitting, embedded_api, settings
from tests.worlds.admitted_pods import what
from tests.worlds.followed_image import FOLLOWS
from tests.worlds.world import world

APP = {
    "name": "web",
    "image": "app:1",
    "env": [{"name": "OPTIONS", "value": "-a"}],
    "readinessProbe": {"httpGet": {"port": 80}},
    "resources": {"limits": {"memory": "512Mi"}},
}
SPEC = {
    "selector": {"matchLabels": {"app": "web"}},
    "strategy": {"type": "Recreate"},
    "template": {"metadata": {"labels": {LABEL_NAME: "web"}}, "spec": {"containers": [APP]}},
}
NUMBERS = itertools.count()


async def verdict(others, pods=1, before=""):
    """others: edits a pod after the injection, and may return the status and text of a refusal."""

    def admit(pod):
        if LABEL_NAME in pod["metadata"]["labels"]:
            pod |= inject(pod, what(artifact=FOLLOWS))
        return others(pod, pod["spec"]["containers"][0])

    seen = world(FOLLOWS, pods).seen
    seen = replace(
        seen,
        workload=replace(read_spec(SPEC), replicas=1, rolling=False),
        status=changed(seen.status, injection=InjectionStatus(refused=before)),
    )
    async with embedded_api(admitting(admit)) as (server, api):
        made = {"metadata": {"name": seen.spec.workload_ref.name}, "spec": SPEC}
        await server.put(kind_of("deployments"), seen.namespace, made)
        cluster, cache = Cluster(api), PodCache(api)
        short_lived = ShortLivedPods(cluster, cache, settings())
        view = await InjectionObserver(cluster, cache, short_lived, settings()).observe(seen)
    return view.refused


def usual_webhooks(pod, app):
    """A token, a cloud identity, a mesh, a wrapper for secrets, and adjusted resources."""
    spec, number = pod["spec"], next(NUMBERS)
    names = ",".join(each["name"] for each in spec.get("initContainers", []))
    app["volumeMounts"] = [
        *app.get("volumeMounts", []),
        {"name": f"kube-api-access-{number}", "mountPath": "/token"},
        {"name": "scratch", "mountPath": f"/scratch/{number}"},
    ]
    app["env"] += [{"name": "CONTAINERS", "value": names}, {"name": f"ID_{number}"}]
    app["env"][0] = {"name": "OPTIONS", "value": f"-a --created={number}"}
    app["readinessProbe"] = {"httpGet": {"port": 15020, "path": f"/app-health/{names}"}}
    app["command"], app["args"] = ["/vault/vault-env"], app.get("command", [])
    app["resources"] = {"limits": {"memory": "416Mi" if names else "512Mi"}}
    spec["containers"] += [{"name": "proxy", "args": [names]}, {"name": f"log-{number}"}]


async def test_usual_webhooks_do_not_stop_the_injection():
    assert await verdict(usual_webhooks) == ""


@pytest.mark.parametrize(
    ("of_injected", "change", "field"),
    [
        (True, lambda s, _: s.update(securityContext={"fsGroup": 7}), "securityContext.fsGroup"),
        (
            True,
            lambda _, app: app.update(securityContext={"runAsUser": 7}),
            "containers[name=web].securityContext.runAsUser",
        ),
        (False, lambda s, _: s["containers"].append({"name": "mesh"}), "containers[name=mesh]"),
        (
            False,
            lambda _, app: app["env"].append({"name": "ROLE", "value": "secret"}),
            "containers[name=web].env[name=ROLE]",
        ),
        (
            True,
            lambda _, app: app["env"].append({"name": "OPTIONS", "value": "secret"}),
            "containers[name=web].env[name=OPTIONS]",
        ),
    ],
)
async def test_change_of_the_app_stops_it_and_is_named(of_injected, change, field):
    def others(pod, app):
        if is_injected(pod) == of_injected:
            change(pod["spec"], app)

    why = await verdict(others)
    assert f"would change the app in an injected pod, in spec.{field};" in why
    assert "secret" not in why
    assert await verdict(lambda *_: None, before=why) == ""


@pytest.mark.parametrize(
    ("refusal", "said"),
    [
        (
            (403, "exceeded quota: team, requested: pods=2, used: pods=0, limited: pods=1"),
            "the quota team has pods of 1: must be at least 2",
        ),
        ((403, "exceeded quota: the tenant has no memory left"), "no memory left"),
        ((400, 'admission webhook "tenants" denied the request: full'), "full"),
        ((500, 'failed calling webhook "tenants": EOF'), "EOF"),
    ],
)
async def test_any_refusal_suspends_it_until_an_injected_pod_would_fit(refusal, said):
    why = await verdict(lambda pod, _: refusal if is_injected(pod) else None, pods=0)
    assert said in why
    if "requested" not in refusal[1]:  # the plain pod has filled the quota
        assert await verdict(lambda *_: refusal, before=why) == why
    assert await verdict(lambda *_: None, before=why) == ""


async def test_webhook_that_fails_suspends_nothing_while_all_pods_exist():
    failure = (500, 'failed calling webhook "tenants": EOF')
    assert await verdict(lambda pod, _: failure if is_injected(pod) else None) == ""
