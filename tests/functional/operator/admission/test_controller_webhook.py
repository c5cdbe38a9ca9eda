"""What a controller may do while the operator cannot read its workload."""

import pytest
from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer

from hotupgrade_operator.admission.holds.controller_webhook import ControllerWebhook
from hotupgrade_operator.clients.cluster import Cluster
from tests.functional.operator.operator_parts import Trouble, embedded_api


@pytest.mark.parametrize(("status", "allowed"), [(429, False), (503, False), (403, True)])
async def test_error_that_passes_lets_no_rollout_through(status, allowed):
    owner = {"kind": "Deployment", "name": "web", "uid": "1", "controller": True}
    made = {"kind": "ReplicaSet", "metadata": {"ownerReferences": [owner]}, "spec": {"replicas": 1}}
    request = {"uid": "1", "namespace": "default", "operation": "CREATE", "object": made}
    async with embedded_api(Trouble(failing={"deployments": [status]})) as (_, api):
        assert await is_allowed(ControllerWebhook(Cluster(api)), request) == allowed


@pytest.mark.parametrize("kind", ["StatefulSet", "DaemonSet"])
@pytest.mark.parametrize(
    ("answer", "phase", "allowed"),
    [
        (None, "Running", False),
        (200, "Running", False),  # not of an API server
        (408, "Running", False),
        (403, "Running", True),
        (None, "Failed", True),
    ],
)
async def test_running_pod_stays_until_its_set_can_be_read(kind, answer, phase, allowed):
    plural = f"{kind.lower()}s"
    trouble = Trouble(failing={plural: [answer]}) if answer else Trouble(silent={plural})
    owner = {"kind": kind, "name": "web", "uid": "1", "controller": True}
    pod = {"kind": "Pod", "metadata": {"ownerReferences": [owner]}, "spec": {}}
    request = {"uid": "1", "namespace": "default", "operation": "DELETE", "object": None}
    request["oldObject"] = {**pod, "status": {"phase": phase}}
    async with embedded_api(trouble) as (_, api):
        webhook = ControllerWebhook(Cluster(api), delete_seconds=30 if answer else 0.1)
        assert await is_allowed(webhook, request) == allowed


async def is_allowed(webhook, request):
    app = web.Application()
    app.router.add_post("/", webhook.review)
    async with TestClient(TestServer(app, host="127.0.0.1")) as client:
        answer = await (await client.post("/", json={"request": request})).json()
    return answer["response"]["allowed"]
