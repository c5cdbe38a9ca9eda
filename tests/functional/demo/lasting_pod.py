"""One pod that outlives operators, certificates and tokens. The parts are those of the demo."""

import asyncio
from base64 import b64decode, b64encode
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from hotupgrade_api.resource import LABEL_REVISION
from hotupgrade_demo.cluster import FIRST_IMAGE, DemoCluster
from hotupgrade_demo.hold_webhook import SERVICE, HoldWebhook
from hotupgrade_demo.kinds import kind_of
from hotupgrade_demo.kubelet import Kubelet
from hotupgrade_demo.load import request
from hotupgrade_demo.manifests import KUBECONFIG, NAME, OPERATOR, hot_upgrade
from hotupgrade_demo.pods import NAMESPACE, DemoPod
from hotupgrade_operator.clients.agents.client import Agents
from hotupgrade_operator.clients.certs.certificates import Identity, client_context, renew
from tests.functional.launcher_process import launcher_binary

SYSTEM, SECRET = "hotupgrade-system", "hotupgrade-ca"
WEBHOOK_NAMES = (SERVICE, f"{SERVICE}.cluster.local")
SECONDS = 420.0  # the operator looks at its certificates every five minutes
HANDOFF = {"rollbackWindowSeconds": 0, "lameDuckSeconds": 0}


def aged(age: timedelta = timedelta(), before: Identity | None = None) -> Identity:
    """What an operator has left that last ran so long ago."""
    return renew(before, datetime.now(UTC) - age, WEBHOOK_NAMES)


class LastingPod(DemoCluster):
    """The pod starts without an operator, and trusts the identity's bundle."""

    async def begin(self, identity: Identity) -> None:
        self.api.review = HoldWebhook(self.ports.webhook, self._ca).review
        await self.api.start("127.0.0.1", self.ports.api)
        self._tasks = [asyncio.create_task(Kubelet(self.api, self.images, self.pods).run())]
        self.reach_api_at(self.ports.api)
        await self.put_identity(identity)
        await self.deploy(FIRST_IMAGE, 1)
        spec = hot_upgrade(self.ports)
        spec["handoff"] |= HANDOFF
        spec["health"] |= {"timeoutSeconds": 10, "periodSeconds": 0.1}
        spec["strategy"] |= {"type": "HotOnly"}
        await self.put(spec)

    def reach_api_at(self, port: int) -> None:
        """For the next operator."""
        self._operators_kubeconfig.write_text(KUBECONFIG.format(port=port, token=OPERATOR))

    @property
    def pod(self) -> DemoPod:
        return self.pods[0]

    @property
    def agent_address(self) -> str:
        return f"{self.pod.address}:{self.pod.agent_port}"

    @property
    def status(self) -> dict[str, Any]:
        return self.api.get("hotupgrades", NAMESPACE, NAME).get("status", {})

    @property
    def identity(self) -> Identity | None:
        """That of the Secret."""
        secret = self.api.get("secrets", SYSTEM, SECRET)
        return secret and Identity.of_secret({k: b64decode(v) for k, v in secret["data"].items()})

    async def put_identity(self, identity: Identity) -> None:
        data = {key: b64encode(value).decode() for key, value in identity.secret_data().items()}
        await self.api.put(kind_of("secrets"), SYSTEM, {"metadata": {"name": SECRET}, "data": data})

    async def delete_identity(self) -> None:
        await self.api.delete(kind_of("secrets"), SYSTEM, SECRET)

    def agents(self, identity: Identity) -> Agents:
        """The operator's client with these certificates. The caller closes it."""
        made = Agents(self)
        made.set_tls_context(client_context(identity))
        return made

    async def pod_uid(self, token: str) -> str:
        return self.api.tokens.get(token, "")

    async def operate(self) -> None:
        """Starts an operator, and waits until it has reached the agent."""
        await self.start_operator()
        await self.wait("the agent is reached", lambda: self._is_published() and self.is_upgraded())

    async def stop_operator(self) -> None:
        self._operator.terminate()
        await self._operator.wait()

    async def release(self, version: str) -> None:
        await self.begin_release(version)
        await self.until_released(version)

    async def begin_release(self, version: str) -> None:
        await self.set_image(self.images.build(f"{NAME}:{version}").ref)

    async def until_released(self, version: str) -> None:
        await self.wait(f"the pod runs {version}", self.is_upgraded)
        assert await self.answer() == version

    async def answer(self) -> str:
        return await request(self.pod.address, self.pod.app_port)

    async def wait(self, what: str, check: Callable[[], object]) -> None:
        try:
            async with asyncio.timeout(SECONDS):
                while not check():
                    assert self._operator.returncode is None, self._diagnostics(what)
                    await asyncio.sleep(0.1)
        except TimeoutError:
            raise AssertionError(self._diagnostics(what)) from None

    def _is_published(self) -> bool:
        return (
            LABEL_REVISION in self.api.get("pods", NAMESPACE, self.pod.name)["metadata"]["labels"]
        )

    def _diagnostics(self, what: str) -> str:
        log = (self.folder / "operator.log").read_text()[-4000:]
        return f"waits in vain until {what}: {self.status}\n{log}"


@asynccontextmanager
async def lasting_pod(folder: Path, identity: Identity) -> AsyncIterator[LastingPod]:
    cluster = LastingPod(folder, launcher_binary())
    try:
        await cluster.begin(identity)
        yield cluster
    finally:
        await cluster.stop()
