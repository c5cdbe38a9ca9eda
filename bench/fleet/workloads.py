"""The manifests of the measured fleet: HotUpgrades, their Deployments, and pods."""

import hashlib
from typing import Any

import msgspec

from hotupgrade_api.artifact import IMAGE_REVISION, Artifact
from hotupgrade_api.resource import API_VERSION, GROUP, KIND, LABEL_NAME, LABEL_REVISION
from hotupgrade_api.revision import revision_of
from hotupgrade_operator.objects.kube.ownership import TEMPLATE_HASH

Object = dict[str, Any]

NAMESPACE = "fleet"
HASH = "5d8f7c9b64"
IMAGE = "registry.example.com/web:1.0.0"
PROGRAM = "/app/server"


def artifact(version: str) -> Object:
    return {
        "version": version,
        "replaces": PROGRAM,
        "sha256": hashlib.sha256(version.encode()).hexdigest(),
        "source": {"http": {"url": f"http://artifacts.example.com/{version}"}},
    }


def revision(version: str) -> str:
    return revision_of(msgspec.convert(artifact(version), Artifact))


def hot_upgrade(name: str) -> Object:
    return {
        "apiVersion": f"{GROUP}/{API_VERSION}",
        "kind": KIND,
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": {"workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": name}},
    }


def deployment(name: str, replicas: int) -> Object:
    labels = {"app": name, LABEL_NAME: name}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": labels}, "spec": _pod_spec()},
        },
    }


def pod(hot_upgrade: str) -> Object:
    """A new pod of the Deployment with that name, as its controller creates it."""
    replica_set = f"{hot_upgrade}-{HASH}"
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": replica_set, "uid": replica_set}
    labels = {"app": hot_upgrade, LABEL_NAME: hot_upgrade, TEMPLATE_HASH: HASH}
    metadata = {
        "name": replica_set,
        "namespace": NAMESPACE,
        "labels": labels,
        "ownerReferences": [{**owner, "controller": True}],
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": _pod_spec()}


def numbered(pod: Object, number: int) -> Object:
    """A copy with a name of its own, and with the label that the operator gives a started pod."""
    metadata = pod["metadata"]
    labels = {**metadata["labels"], LABEL_REVISION: IMAGE_REVISION}
    name = f"{metadata['name']}-{number:05d}"
    return {**pod, "metadata": {**metadata, "name": name, "labels": labels}}


def running(address: str) -> Object:
    """The change of a pod when it has started."""
    conditions = [
        {"type": kind, "status": "True"}
        for kind in ("PodScheduled", "Initialized", "ContainersReady", "Ready")
    ]
    return {"status": {"phase": "Running", "podIP": address, "conditions": conditions}}


def _pod_spec() -> Object:
    """A typical web server."""
    container = {
        "name": "web",
        "image": IMAGE,
        "command": [PROGRAM],
        "args": ["--listen=:8080"],
        "ports": [{"name": "http", "containerPort": 8080}],
        "env": [{"name": f"SETTING_{number}", "value": "x" * 40} for number in range(10)],
        "readinessProbe": {"httpGet": {"path": "/health", "port": 8080}},
        "resources": {
            "requests": {"cpu": "200m", "memory": "128Mi"},
            "limits": {"memory": "512Mi"},
        },
    }
    return {"containers": [container], "automountServiceAccountToken": False}
