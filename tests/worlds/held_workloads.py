"""Workloads, their ReplicaSets and their revisions, as the API server stores them."""

from typing import Any

import msgspec

from hotupgrade_api.resource import LABEL_HELD
from hotupgrade_operator.objects.records.hold import ANNOTATION_HOLD, HoldRecord
from hotupgrade_operator.objects.records.revision_labels import REVISION_HASH
from hotupgrade_operator.objects.template_image import digest_without_image

Object = dict[str, Any]
REVISION = "deployment.kubernetes.io/revision"
NOTHING: dict[str, str] = {}


def template(image: str, **more: str) -> Object:
    containers = [{"name": "web", "image": image}, {"name": "proxy", "image": "proxy:1"}]
    return {"metadata": {"labels": {"app": "web", **more}}, "spec": {"containers": containers}}


def deployment(
    image: str, held: bool = False, paused: bool = False, more: dict[str, str] = NOTHING
) -> Object:
    """held: as the webhook stores it after a change from web:1."""
    meta: Object = {"name": "web", "labels": {"team": "a"}, "generation": 2}
    if held:
        record = HoldRecord("web", image, "web:1", digest_without_image(template("web:1"), "web"))
        meta["labels"][LABEL_HELD] = "web"
        meta["annotations"] = {ANNOTATION_HOLD: msgspec.json.encode(record).decode()}
    spec = {"replicas": 3, "paused": paused, "template": template(image, **more)}
    return {"kind": "Deployment", "metadata": meta, "spec": spec}


def changed(workload, part="metadata", **fields):
    return {**workload, part: {**workload.get(part, {}), **fields}}


def held_by_field(image):
    """As commit 5c3b093 held it."""
    return changed(deployment(image, paused=True), labels={LABEL_HELD: "web"})


HELD, EDIT = deployment("web:2", held=True), {"tier": "x"}


def revision(number: int, label: str, image: str, **more: str) -> Object:
    """As Kubernetes stores it."""
    metadata = {"name": f"web-{label}", "labels": {REVISION_HASH: label}}
    stored = template(image, **more)
    stored["metadata"]["creationTimestamp"] = None
    data = {"spec": {"template": {**stored, "$patch": "replace"}}}
    return {"revision": number, "metadata": metadata, "data": data}


def replica_set(name: str, image: str, replicas: int, revision: int = 1) -> Object:
    pods = template(image, **{"pod-template-hash": name})
    owner = {"kind": "Deployment", "name": "web", "uid": "u", "controller": True}
    selector = {"matchLabels": {"app": "web", "pod-template-hash": name}}
    meta: Object = {"name": f"web-{name}", "namespace": "shop", "resourceVersion": "7"}
    annotations = {REVISION: str(revision), "example.com/team": "a"}
    meta |= {"annotations": annotations, "ownerReferences": [owner]}
    meta["labels"] = pods["metadata"]["labels"]
    spec = {"replicas": replicas, "selector": selector, "template": pods}
    return {"metadata": meta, "spec": spec}


def images(replica_sets: list[Object]) -> dict[str, str]:
    return {
        each["metadata"]["name"]: each["spec"]["template"]["spec"]["containers"][0]["image"]
        for each in replica_sets
    }
