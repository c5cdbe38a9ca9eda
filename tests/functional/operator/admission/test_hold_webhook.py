"""The webhook for changed Deployments, asked over TLS as an API server asks it."""

import copy
import json
from typing import Any

import pytest

from hotupgrade_api.resource import LABEL_HELD, LABEL_NAME
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.admission.webhook import HOLD_PATH
from hotupgrade_operator.objects.records.hold import LABEL_PREPARED
from tests.functional.operator.webhook_client import Asked, put_hot_upgrade, values, webhook

Object = dict[str, Any]

FOLLOWS: Object = {"source": {"oci": {}}}


def deployment(image: str, held: bool = False) -> Object:
    """As the API server sends it, with its defaults. The proxy of a service mesh comes first.
    held: as commit 5c3b093 did it."""
    labels = {"app": "web", LABEL_NAME: "web"}
    containers = [
        {"name": name, "image": image, "imagePullPolicy": "IfNotPresent", "resources": {}}
        for name, image in (("istio-proxy", "proxy:1"), ("web", image))
    ]
    template = {"metadata": {"labels": labels}, "spec": {"containers": containers}}
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": template}
    metadata: Object = {"name": "web", "namespace": "default", "generation": 1}
    if held:
        metadata["labels"], spec["paused"] = {LABEL_HELD: "web"}, True
    status = {"observedGeneration": 1, "replicas": 2, "updatedReplicas": 2}
    made = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata}
    return {**made, "spec": spec, "status": status}


async def changed(asked: Asked, before: Object, after: Object) -> Object:
    """What the webhook changes, by path."""
    of_review = {
        "kind": {"group": "apps", "version": "v1", "kind": "Deployment"},
        "userInfo": {"username": "alice"},
        "options": {"kind": "UpdateOptions", "apiVersion": "meta.k8s.io/v1"},
    }
    response = await asked.review(after, HOLD_PATH, oldObject=before, **of_review)
    return values(response) if "patch" in response else {}


async def holds(asked: Asked, before: Object, after: Object) -> bool:
    return LABEL_HELD in (await changed(asked, before, after)).get("/metadata/labels", ())


async def test_new_image_of_a_followed_deployment_is_held_without_a_change_of_its_spec() -> None:
    async with webhook() as asked:
        await put_hot_upgrade(asked.server, artifact=FOLLOWS)
        before, after = deployment("web:1"), deployment("web:2")
        assert await changed(asked, before, copy.deepcopy(before)) == {}
        found = await changed(asked, before, after)
        record = json.loads(found.pop("/metadata/annotations")["hotupgrade.io/hold"])
        assert (record["goodImage"], record["image"]) == ("web:1", "web:2")
        assert found == {"/metadata/labels": {LABEL_HELD: "web"}}


async def test_held_rollout_goes_on_when_the_pods_no_longer_have_a_hot_upgrade() -> None:
    async with webhook() as asked:
        await put_hot_upgrade(asked.server, artifact=FOLLOWS)
        before, after = deployment("web:2", held=True), deployment("web:2", held=True)
        del after["spec"]["template"]["metadata"]["labels"][LABEL_NAME]
        ended = {"/metadata/labels": {}, "/spec/paused": False}
        assert await changed(asked, before, after) == ended


@pytest.mark.parametrize(
    "spec",
    [
        {},
        {"artifact": {"source": {"oci": {"ref": "web:2"}}}},
        {"artifact": FOLLOWS, "container": "wbe"},
        {"artifact": FOLLOWS, "container": 7},
        {"artifact": FOLLOWS, "workloadRef": {"apiVersion": "apps/v1", "kind": "Job", "name": "w"}},
    ],
)
async def test_rollout_that_is_not_followed_goes_on_as_usual(spec: Object) -> None:
    async with webhook() as asked:
        await put_hot_upgrade(asked.server, **spec)
        assert await changed(asked, deployment("web:1"), deployment("web:2")) == {}


@pytest.mark.parametrize(
    "spec",
    [
        {"artifact": FOLLOWS, "strategy": {"type": "RollingUpdate"}},
        {"artifact": FOLLOWS | {"requires": "Restart"}},
    ],
)
async def test_image_that_needs_new_pods_only_gets_a_prepared_hold(spec: Object) -> None:
    async with webhook() as asked:
        await put_hot_upgrade(asked.server, **spec)
        before = deployment("web:1")
        for image in ("web:2", "web:3"):  # the second one comes while the first rolls out
            found = await changed(asked, before, deployment(image))
            record = json.loads(found["/metadata/annotations"]["hotupgrade.io/hold"])
            assert (record["goodImage"], record["image"]) == ("web:1", image)
            assert found["/metadata/labels"] == {LABEL_PREPARED: "true"}
            before = deployment(image)
            before["metadata"] |= {path.rpartition("/")[2]: each for path, each in found.items()}
            before["status"]["updatedReplicas"] = 1
        assert await changed(asked, before, deployment("web:1")) == {}


async def test_rollout_goes_on_as_usual_without_an_api_server() -> None:
    async with webhook() as asked:
        await put_hot_upgrade(asked.server, artifact=FOLLOWS)
        await asked.server.stop()
        assert await changed(asked, deployment("web:1"), deployment("web:2")) == {}


@pytest.mark.parametrize(
    ("spec", "is_held"),
    [
        ({}, False),
        ({"strategy": {"type": "HotOnly"}}, True),
        ({"strategy": {"steps": [{"pause": {}}]}}, True),
        ({"command": []}, True),
    ],
)
async def test_release_that_must_roll_is_held_only_if_something_comes_first(spec, is_held):
    before, after = deployment("web:1"), deployment("web:2")
    for each in (before, after):
        each["spec"]["strategy"] = {"type": "Recreate"}
        app = each["spec"]["template"]["spec"]["containers"][1]
        app["lifecycle"] = {"postStart": {"exec": {"command": ["register"]}}}
    async with webhook() as asked:
        await put_hot_upgrade(asked.server, artifact=FOLLOWS, **{"command": ["web"], **spec})
        assert await holds(asked, before, after) == is_held


@pytest.mark.parametrize("mode", ["ReadWriteMany", "ReadWriteOncePod"])
@pytest.mark.parametrize("replicas", [3, 4])
async def test_release_with_a_claim_is_held_side_by_side_or_if_a_pod_may_stop(mode, replicas):
    before, after = deployment("web:1"), deployment("web:2")
    after["spec"]["replicas"] = replicas
    for pod in (each["spec"]["template"]["spec"] for each in (before, after)):
        pod["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "uploads"}}]
        pod["containers"][1]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    async with webhook() as asked:
        claim = {"metadata": {"name": "uploads"}, "spec": {"accessModes": [mode]}}
        await asked.server.put(kind_of("persistentvolumeclaims"), "default", claim)
        await put_hot_upgrade(asked.server, artifact=FOLLOWS, command=["web"])
        assert await holds(asked, before, after) == (mode == "ReadWriteMany" or replicas == 4)


@pytest.mark.parametrize("whole", [False, True])
async def test_release_with_a_migration_is_held_if_the_chart_has_whole_images(whole):
    before, after = deployment("web:1"), deployment("web:2")
    for pod in (each["spec"]["template"]["spec"] for each in (before, after)):
        pod["initContainers"] = [{**pod["containers"][1], "name": "migrate", "command": ["up"]}]
    async with webhook(WHOLE_IMAGES=str(whole).lower()) as asked:
        await put_hot_upgrade(asked.server, artifact=FOLLOWS, command=["web"])
        assert await holds(asked, before, after) == whole


def stateful_set(image: str) -> Object:
    made = deployment(image)
    return made | {"kind": "StatefulSet", "metadata": made["metadata"] | {"uid": "set"}}


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet"])
@pytest.mark.parametrize("is_edited", [False, True], ids=["scaled", "edited"])
async def test_new_image_is_not_held_after_an_edit_that_the_controller_has_not_seen(
    kind, is_edited
):
    before, after = (stateful_set(image) | {"kind": kind} for image in ("web:1", "web:2"))
    of_pods = copy.deepcopy(before["spec"]["template"])
    for each in (before, after):
        each["metadata"]["generation"] = 2
        if is_edited:
            each["spec"]["template"]["spec"]["containers"][1]["env"] = [{"name": "A", "value": "1"}]
    labels = {"app": "web", "controller-revision-hash": "a"}
    owned = {"name": "a", "labels": labels, "ownerReferences": [{"uid": "set", "kind": kind}]}
    objects = {
        "replicasets": {"spec": {"replicas": 2, "template": of_pods}},
        "controllerrevisions": {"data": {"spec": {"template": of_pods}}},
        "pods": {"spec": of_pods["spec"]},
    }
    async with webhook() as asked:
        for plural, body in objects.items():
            await asked.server.put(kind_of(plural), "default", {"metadata": owned, **body})
        ref = {"apiVersion": "apps/v1", "kind": kind, "name": "web"}
        await put_hot_upgrade(asked.server, artifact=FOLLOWS, workloadRef=ref)
        assert await holds(asked, before, after) != is_edited


async def put_failed_release(asked: Asked, states: dict[str, Object], **spec: Any) -> Object:
    """Returns the held StatefulSet. The pods 0 to 2 have had the version. states: of the app."""
    ref = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "web"}
    spec |= {"workloadRef": ref, "artifact": FOLLOWS, "command": ["web"]}
    started = {"revision": "bad", "pods": ["web-0", "web-1", "web-2"]}
    resource = {"metadata": {"name": "web"}, "spec": spec, "status": {"started": started}}
    await asked.server.put(kind_of("hotupgrades"), "default", resource)
    held = stateful_set("web:2")
    for path, value in (await changed(asked, stateful_set("web:1"), held)).items():
        held["metadata"][path.removeprefix("/metadata/")] = value
    await asked.server.put(kind_of("statefulsets"), "default", held)
    for name, state in states.items():
        pod = copy.deepcopy(held["spec"]["template"])
        pod["metadata"] |= {
            "name": name,
            "ownerReferences": [{"uid": "set", "kind": "StatefulSet"}],
        }
        pod["status"] = {"containerStatuses": [{"name": "web", "state": state, "restartCount": 2}]}
        await asked.server.put(kind_of("pods"), "default", pod)
    return held


BACKS_OFF = {"waiting": {"reason": "CrashLoopBackOff"}}
STATES = {
    "web-0": BACKS_OFF,
    "web-1": {"terminated": {"reason": "Error"}},
    "web-2": {"running": {}},
    "web-3": BACKS_OFF,
}


@pytest.mark.parametrize(
    ("case", "deleted"),
    [
        ("undo", ["web-0", "web-1"]),
        ("dry run", []),
        ("same image", []),
        ("HotOnly", []),
        ("hold that is not stored", []),
        ("caller that does not know the UID", []),
    ],
)
async def test_undo_deletes_the_pods_that_crash_with_the_failed_version(case, deleted):
    spec = {"strategy": {"type": "HotOnly"}} if case == "HotOnly" else {}
    async with webhook(FOLLOW_IMAGES="true") as asked:
        before = await put_failed_release(asked, STATES, **spec)
        after = before | {
            "spec": stateful_set("web:2" if case == "same image" else "web:1")["spec"]
        }
        if case == "hold that is not stored":
            await asked.server.put(kind_of("statefulsets"), "default", stateful_set("web:2"))
        if case == "caller that does not know the UID":
            for each in (before, after):
                each["metadata"] = each["metadata"] | {"uid": "guessed"}
        await asked.review(after, HOLD_PATH, oldObject=before, dryRun=case == "dry run")
        assert [name for name in STATES if not asked.server.get("pods", "default", name)] == deleted


@pytest.mark.parametrize(("rolls", "is_held"), [(True, False), (False, True)])
async def test_without_overlap_the_status_tells_whether_the_app_stops_first(rolls, is_held):
    async with webhook() as asked:
        await put_hot_upgrade(asked.server, artifact=FOLLOWS, command=["web"])
        stored = asked.server.get("hotupgrades", "default", "web")
        stored["status"] |= {"expectsRolling": rolls, "delivery": {"way": "Rolling"}}
        await asked.server.put(kind_of("hotupgrades"), "default", stored)
        assert await holds(asked, deployment("web:1"), deployment("web:2")) == is_held
