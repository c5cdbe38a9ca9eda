"""What other webhooks do to a pod decides whether a release goes hot."""

import copy
from dataclasses import replace

import msgspec
import pytest

from hotupgrade_operator.objects.admitted_pod import (
    Admission,
    differences,
    likely_differences,
    outdated_containers,
    read_admitted,
)
from hotupgrade_operator.objects.kube.dry_run import DryRun, plain_pod
from hotupgrade_operator.objects.workload_reader import read_spec, read_workload
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.delivery.checks.table import delivery
from hotupgrade_operator.release.model.delivery import Way
from tests.worlds.examples import spec
from tests.worlds.followed_image import FOLLOWS

VERSION = "spec.containers[name=app].env[name=VERSION].value"


def sent(tag="1.0", **more):
    app = {"name": "app", "image": f"app:{tag}", "command": ["/app/server"], **more}
    labels = {"app.kubernetes.io/version": tag}
    return {"metadata": {"labels": labels, "annotations": {}}, "spec": {"containers": [app]}}


def admitted(pod, change):
    after = copy.deepcopy(pod)
    change(after, after["spec"]["containers"][0])
    return DryRun(pod, after)


def facts(**changes):
    workload = replace(read_spec({"template": sent()}), **changes)
    return Facts.of_manifest(spec(FOLLOWS), workload, can_change_images=True)


def why_not_hot(change):
    pod = read_admitted(sent(), admitted(sent(), change).admitted, "app")
    return delivery(replace(facts(), admission=Admission((pod,)))).why_not_hot


def adding(source, name="fetch", shared=True, **more):
    def change(pod, app):
        mounts = [{"name": "files", "mountPath": "/files"}]
        pod["spec"]["volumes"] = [{"name": "files", source: {}}]
        pod["spec"]["initContainers"] = [{"name": name, "volumeMounts": mounts, **more}]
        app["volumeMounts"] = mounts if shared else []

    return change


def wrapping(_, app):
    app.update(command=["/wrapper"], args=app["command"])


def naming_version(_, app):
    app["env"] = [{"name": "VERSION", "value": f"v={app['image'].partition(':')[2]}"}]


@pytest.mark.parametrize(
    ("change", "part"),
    [
        (wrapping, "is wrapped by another webhook"),
        (adding("emptyDir"), "init container fetch, which fills the volume files"),
        (adding("emptyDir", restartPolicy="OnFailure"), "which fills the volume files"),
        (lambda _, app: app.update(lifecycle={"postStart": {"exec": {}}}), "postStart"),
        (lambda pod, _: pod["spec"].update(readinessGates=[{"conditionType": "x"}]), "Gates"),
        (lambda _, app: app.update(resources={"limits": {"example.com/gpu": 1}}), "is a device"),
    ],
)
def test_what_only_a_new_pod_gets_is_an_obstacle(change, part):
    assert part in why_not_hot(change)


@pytest.mark.parametrize(
    "change",
    [
        adding("emptyDir", restartPolicy="Always"),
        adding("emptyDir", shared=False),
        adding("emptyDir", name="restore-wait"),
        adding("projected"),
        lambda pod, _: pod["spec"]["containers"].insert(0, {"name": "sql-proxy"}),
        lambda _, app: app.update(args=["--more"]),
    ],
)
def test_sidecars_and_identities_go_hot(change):
    assert why_not_hot(change) == ""


def test_value_that_a_webhook_has_set_is_not_kept():
    run = admitted(sent(), lambda _, app: app.update(env=[{"name": "KEY", "value": "s3cret"}]))
    assert "s3cret" not in repr(read_admitted(run.sent, run.admitted, "app"))


def of_release(change):
    return differences(admitted(sent(), change), admitted(sent("2.0"), change))


def test_variable_with_the_tag_is_a_difference():
    assert of_release(naming_version) == {VERSION}


def test_running_pod_shows_that_without_a_dry_run():
    running = admitted(sent(), naming_version).admitted
    assert likely_differences(sent(), sent("2.0"), running) == {VERSION}
    running["spec"]["containers"][0]["env"][0]["value"] = "10.1.0.1"
    assert not likely_differences(sent(), sent("2.0"), running)


def test_mirror_token_and_records_are_no_differences():
    def change(pod, app):
        volume = f"kube-api-access-abcd{app['image'][4]}"
        pod["spec"]["volumes"] = [{"name": volume, "projected": {"defaultMode": 420}}]
        app["volumeMounts"] = [{"name": volume, "mountPath": "/token"}]
        pod["metadata"]["annotations"]["verified"] = app["image"] = f"mirror/{app['image']}"
        pod["metadata"]["labels"]["service.istio.io/canonical-revision"] = app["image"][-3:]

    assert not of_release(change)


def test_order_of_readiness_gates_is_no_difference():
    """The AWS Load Balancer Controller adds one for each target group, in any order."""

    def change(pod, app):
        groups = sorted("ab", reverse=app["image"] == "app:2.0")
        gates = [{"conditionType": f"target-health.elbv2.k8s.aws/{each}"} for each in groups]
        pod["spec"]["readinessGates"] = gates

    assert not of_release(change)


def test_gate_that_a_load_balancer_adds_rolls_and_names_the_setting():
    def change(pod, _):
        pod["spec"]["readinessGates"] = [
            {"conditionType": "cloud.google.com/load-balancer-neg-ready"}
        ]

    assert "unless spec.health has it" in why_not_hot(change)


def test_annotation_that_a_container_reads_is_a_difference():
    def change(pod, app):
        pod["metadata"]["annotations"]["v"] = app["image"]
        field = {"fieldRef": {"fieldPath": "metadata.annotations['v']"}}
        app["env"] = [{"name": "V", "valueFrom": field}]

    assert of_release(change) == {"metadata.annotations.v"}


@pytest.mark.parametrize(("added", "found"), [("", set()), (" -agent", {VERSION})])
def test_new_value_is_delivered_only_as_the_template_has_it(added, found):
    def change(_, app):
        app["env"][0]["value"] += added

    runs = (admitted(sent(env=[{"name": "VERSION", "value": each}]), change) for each in "ab")
    assert differences(*runs) == found


def test_pod_of_a_stateful_set_has_its_claims_and_is_not_injected():
    template = sent()
    template["metadata"]["labels"] = {"hotupgrade.io/name": "db"}
    claims = {"volumeClaimTemplates": [{"metadata": {"name": "data"}}]}
    whole = {"kind": "StatefulSet", "metadata": {"name": "db", "uid": "u"}, "spec": claims}
    pod = plain_pod(whole, template, None)
    assert pod["spec"]["volumes"][0]["persistentVolumeClaim"] == {"claimName": "data-db-0"}
    assert not pod["metadata"]["labels"]


@pytest.mark.parametrize(
    ("kernels", "alone", "counts"),
    [
        ({"5.15.0-azure"}, "", (0, 0)),
        ({"5.15.0-azure"}, "a lock", (1, 0)),
        ({"5.4.0"}, "", (1, 0)),
        ({"5.4.0", "6.1.0"}, "", (0, 1)),
        ({"unknown"}, "", (0, 0)),
    ],
)
def test_kernels(kernels, alone, counts):
    found = delivery(replace(facts(kernels=frozenset(kernels), replicas=4), no_overlap=alone))
    assert (len(found.obstacles), len(found.warnings)) == counts


@pytest.mark.parametrize(
    ("strategy", "left"),
    [
        ({"type": "OnDelete"}, 2),
        ({"rollingUpdate": {"partition": 2}}, 2),
        ({"rollingUpdate": {"partition": 1}}, 0),
        ({}, 0),
    ],
)
def test_pods_that_nothing_replaces_are_counted(strategy, left):
    whole = {"metadata": {}, "spec": {"updateStrategy": strategy}, "status": {"replicas": 2}}
    assert read_workload(msgspec.json.encode(whole), "StatefulSet").left_behind == left


@pytest.mark.parametrize(
    ("running", "is_outdated"),
    [
        ("istio/proxy:1.27", True),
        ("istio/proxy:1.28", False),
        ("m/proxy:1.28@sha256:0", False),
    ],
)
def test_release_brings_the_injected_sidecar_that_a_new_pod_would_get(running, is_outdated):
    def with_proxy(image, tag):
        proxy = {"name": "istio-proxy", "image": image, "restartPolicy": "Always"}
        return admitted(sent(tag), lambda pod, _: pod["spec"].update(initContainers=[proxy]))

    fresh, old = with_proxy("istio/proxy:1.28", "1.1"), with_proxy(running, "1.0")
    fields = {"spec.initContainers[name=istio-proxy].image"} if is_outdated else set()
    assert outdated_containers(fresh, old.admitted) == fields


def test_release_that_no_policy_has_judged_rolls_unless_it_has_begun():
    unjudged = replace(facts(), admission=Admission(unanswered="the webhook has timed out"))
    assert "whether it admits this version: the webhook has" in delivery(unjudged).why_not_hot
    assert not delivery(replace(unjudged, begun=frozenset({Way.SIDE_BY_SIDE}))).why_not_hot
