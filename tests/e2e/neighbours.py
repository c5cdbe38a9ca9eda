"""The usual neighbours in a company's namespace. They stay until its end."""

import json

from tests.e2e.cluster import Object
from tests.e2e.namespace import Namespace
from tests.e2e.other_webhook import add_once, webhook

VERIFIED = "example.com/verified-images"
VERIFIED_KINDS = ("pods", "replicasets", "deployments", "statefulsets")
RECOMMENDED = {"cpu": "112m", "memory": "30Mi"}


def quota(namespace: Namespace, hard: dict[str, str]) -> None:
    """The API server refuses all pods until the quota has a status."""
    namespace.create(
        {"kind": "ResourceQuota", "metadata": {"name": "team"}, "spec": {"hard": hard}}
    )
    namespace.until("a quota", lambda: namespace.get("resourcequota", "team")["status"].get("used"))


def monitoring(namespace: Namespace) -> None:
    webhook(namespace, add_monitoring, again=True)


def add_monitoring(pod: Object) -> None:
    """Gives the pod a label, and each container a variable and a volume."""
    pod["metadata"].setdefault("labels", {})["example.com/monitored"] = "true"
    add_once(pod["spec"], "volumes", {"name": "traces", "emptyDir": {}})
    node = {"fieldRef": {"fieldPath": "status.hostIP"}}
    for each in pod["spec"]["containers"]:
        add_once(each, "env", {"name": "COLLECTOR", "valueFrom": node})
        add_once(each, "volumeMounts", {"name": "traces", "mountPath": "/traces"})


def image_verification(namespace: Namespace) -> None:
    webhook(namespace, list_images, VERIFIED_KINDS, ("CREATE", "UPDATE"), again=True)


def list_images(whole: Object) -> None:
    """In an annotation, at each write of a pod or a workload."""
    spec = whole["spec"].get("template", whole)["spec"]
    images = sorted(each["image"] for each in spec["containers"])
    whole["metadata"].setdefault("annotations", {})[VERIFIED] = json.dumps(images)


def vertical_autoscaler(namespace: Namespace) -> None:
    """Sets the requests of each container, and is not called again."""

    def change(pod: Object) -> None:
        for each in pod["spec"]["containers"]:
            each["resources"]["requests"] = RECOMMENDED

    webhook(namespace, change)
