"""The demo's API server, in the process of the benchmark."""

import asyncio
import base64
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path

from aiohttp import web
from aiohttp.typedefs import Handler

from bench.fleet.workloads import NAMESPACE, Object
from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.kinds import kind_of
from hotupgrade_demo.manifests import KUBECONFIG, OPERATOR
from hotupgrade_demo.object_store import merge

SYSTEM = "hotupgrade-system"
TOKEN_FILLER = "x" * 900  # real tokens are that long


class EmbeddedApi:
    def __init__(self, kubeconfig: Path) -> None:
        self.kubeconfig = kubeconfig
        self._requests: Counter[str] = Counter()

        @web.middleware
        async def count(request: web.Request, handler: Handler) -> web.StreamResponse:
            verb = "watch" if "watch" in request.query else request.method
            self._requests[f"{verb} {request.match_info.get('plural', '')}"] += 1
            return await handler(request)

        self.server = ApiServer(admission=count)

    async def list(self, plural: str) -> list[Object]:
        return self.server.all(plural, NAMESPACE)

    async def get(self, plural: str, name: str) -> Object:
        found = self.server.get(plural, NAMESPACE, name)
        assert found is not None, "the benchmark deletes nothing"
        return found

    async def create(self, plural: str, manifest: Object) -> Object:
        created = await self.server.put(kind_of(plural), NAMESPACE, manifest)
        await asyncio.sleep(0)  # the store keeps few changes: the watches have to send them
        return created

    async def patch(self, plural: str, name: str, patch: Object) -> None:
        await self.create(plural, merge(await self.get(plural, name), patch))

    async def agent_token(self, pod: Object) -> str:
        uid = str(pod["metadata"]["uid"])
        token = f"{uid}.{TOKEN_FILLER}"
        self.server.tokens[token] = uid
        return token

    async def ca_bundle(self) -> str:
        secret = self.server.get("secrets", SYSTEM, "hotupgrade-ca")
        assert secret is not None, "the operator makes it when it starts"
        return base64.b64decode(secret["data"]["bundle.crt"]).decode()

    async def lease_age(self) -> float:
        lease = self.server.get("leases", SYSTEM, "hotupgrade-operator")
        if lease is None:
            return 0.0
        renewed = datetime.fromisoformat(lease["spec"]["renewTime"])
        return (datetime.now(UTC) - renewed).total_seconds()

    def requests(self) -> Counter[str]:
        return self._requests.copy()


@asynccontextmanager
async def embedded_api(folder: Path, port: int) -> AsyncIterator[EmbeddedApi]:
    api = EmbeddedApi(folder / "kubeconfig")
    api.kubeconfig.write_text(KUBECONFIG.format(port=port, token=OPERATOR))
    await api.server.start("127.0.0.1", port)
    try:
        yield api
    finally:
        await api.server.stop()
