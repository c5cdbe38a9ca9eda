"""The client of a real API server."""

import base64
from collections import Counter
from datetime import UTC, datetime
from typing import Any

import aiohttp

from bench.fleet.audit_log import AuditLog
from bench.fleet.workloads import NAMESPACE, Object
from hotupgrade_api.agent_messages import AUDIENCE
from hotupgrade_demo.kinds import kind_of
from tests.cluster.layout import Layout
from tools.chart import NAMESPACE as SYSTEM

OPERATOR = "hotupgrade-operator"  # its ServiceAccount and Lease
TOKEN_SECONDS = 36_000
MERGE_PATCH = "application/merge-patch+json"


class KubernetesApi:
    def __init__(self, layout: Layout, session: aiohttp.ClientSession) -> None:
        self.kubeconfig = layout.data / "operator.kubeconfig"
        self._session = session
        self._log = AuditLog(layout.audit_log)

    async def _call(
        self, method: str, path: str, body: Object | None = None, kind: str = "application/json"
    ) -> Any:
        async with self._session.request(
            method, path, json=body, headers={"Content-Type": kind}
        ) as answer:
            if answer.status >= 400:
                raise RuntimeError(f"cannot {method} {path}: {await answer.text()}")
            return await answer.json()

    async def list(self, plural: str) -> list[Object]:
        found: list[Object] = (await self._call("GET", _path(plural)))["items"]
        return found

    async def get(self, plural: str, name: str) -> Object:
        found: Object = await self._call("GET", f"{_path(plural)}/{name}")
        return found

    async def create(self, plural: str, manifest: Object) -> Object:
        created: Object = await self._call("POST", _path(plural), manifest)
        return created

    async def patch(self, plural: str, name: str, patch: Object) -> None:
        part = "/status" if "status" in patch else ""
        await self._call("PATCH", f"{_path(plural)}/{name}{part}", patch, MERGE_PATCH)

    async def agent_token(self, pod: Object) -> str:
        meta = pod["metadata"]
        bound = {"apiVersion": "v1", "kind": "Pod", "name": meta["name"], "uid": meta["uid"]}
        return await self.token(NAMESPACE, "default", audiences=[AUDIENCE], boundObjectRef=bound)

    async def token(self, namespace: str, account: str, **spec: object) -> str:
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token"
        answer = await self._call(
            "POST", path, {"spec": {"expirationSeconds": TOKEN_SECONDS, **spec}}
        )
        return str(answer["status"]["token"])

    async def ca_bundle(self) -> str:
        secret = await self._call("GET", f"/api/v1/namespaces/{SYSTEM}/secrets/hotupgrade-ca")
        return base64.b64decode(secret["data"]["bundle.crt"]).decode()

    async def lease_age(self) -> float:
        path = f"/apis/coordination.k8s.io/v1/namespaces/{SYSTEM}/leases/{OPERATOR}"
        renewed = datetime.fromisoformat((await self._call("GET", path))["spec"]["renewTime"])
        return (datetime.now(UTC) - renewed).total_seconds()

    def requests(self) -> Counter[str]:
        return self._log.requests()


def _path(plural: str) -> str:
    version = kind_of(plural).group_version
    root = "/api" if version == "v1" else "/apis"
    return f"{root}/{version}/namespaces/{NAMESPACE}/{plural}"
