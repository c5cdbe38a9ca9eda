"""What the demo applies: Deployment and HotUpgrade, and the kubeconfigs for the embedded API
server."""

from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_demo.app import LEDGER
from hotupgrade_demo.images import PROGRAM
from hotupgrade_demo.object_store import Object
from hotupgrade_demo.pods import command
from hotupgrade_demo.ports import Ports

NAME = "web"
OPERATOR, USER = "operator", "demo"  # the tokens


def deployment(image: str, replicas: int, ports: Ports) -> Object:
    """It has the name of its image."""
    name = image.partition(":")[0]
    container = {
        "name": name,
        "image": image,
        "workingDir": "/app",
        "command": command(ports.app),
        "env": [{"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}],
    }
    labels = {"app": name, LABEL_NAME: name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    selector = {"matchLabels": {"app": name}}
    spec: Object = {"replicas": replicas, "selector": selector, "template": template}
    if name == LEDGER:
        spec["strategy"] = {"type": "Recreate"}
    return {"metadata": {"name": name}, "spec": spec}


def replica_set(owner: Object) -> Object:
    """The one that the Deployment's pods belong to."""
    name, labels = owner["metadata"]["name"], owner["spec"]["template"]["metadata"]["labels"]
    reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": name, "controller": True}
    owners = [{**reference, "uid": owner["metadata"]["uid"]}]
    metadata = {"name": f"{name}-1", "labels": labels, "ownerReferences": owners}
    return {"metadata": metadata, "spec": owner["spec"]}


def hot_upgrade(ports: Ports, name: str = NAME) -> Object:
    """The spec. It follows the image of the Deployment."""
    return {
        "workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": name},
        "artifact": {"source": {"oci": {"path": PROGRAM}}, "replaces": "server.py"},
        "handoff": {
            "overlap": "Auto",
            "goBack": "Always",  # every version of the ledger reads the same file
            "rollbackWindowSeconds": 2,
            "drainSeconds": 5,
            "lameDuckSeconds": 1,
            "keptConnections": "Move",
        },
        "health": {
            "httpGet": {"path": "/health", "port": ports.app},
            "expect": {"json": {"status": "UP"}},
            "periodSeconds": 0.5,
        },
        "strategy": {"maxConcurrent": 1, "earlyStart": {"enabled": False}},
    }


KUBECONFIG = """\
apiVersion: v1
kind: Config
clusters: [{{name: demo, cluster: {{server: "http://127.0.0.1:{port}"}}}}]
users: [{{name: demo, user: {{token: {token}}}}}]
contexts: [{{name: demo, context: {{cluster: demo, user: demo, namespace: default}}}}]
current-context: demo
"""
