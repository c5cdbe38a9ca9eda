"""What a controller may do while the operator cannot read its workload."""

import pytest
from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer

from hotupgrade_operator.admission.controller_webhook import ControllerWebhook
from hotupgrade_operator.clients.cluster import Cluster
from tests.functional.operator_parts import Trouble, embedded_api


@pytest.mark.parametrize(("status", "allowed"), [(429, False), (503, False), (403, True)])
async def test_error_that_passes_lets_no_rollout_through(status, allowed):
    owner = {"kind": "Deployment", "name": "web", "uid": "1", "controller": True}
    made = {"kind": "ReplicaSet", "metadata": {"ownerReferences": [owner]}, "spec": {"replicas": 1}}
    request = {"uid": "1", "namespace": "default", "operation": "CREATE", "object": made}
    async with embedded_api(Trouble(failing={"deployments": [status]})) as (_, api):
        app = web.Application()
        app.router.add_post("/", ControllerWebhook(Cluster(api)).review)
        async with TestClient(TestServer(app, host="127.0.0.1")) as client:
            answer = await (await client.post("/", json={"request": request})).json()
    assert answer["response"]["allowed"] == allowed
