"""Starts both ports of the agent: HTTPS for the operator, plain HTTP for kubelet and Prometheus."""

import asyncio
import ssl
from contextlib import suppress
from http import HTTPStatus

from prometheus_client import generate_latest

from hotupgrade_agent.driver.pod_upgrade import PodUpgrade
from hotupgrade_agent.fetch.connectivity import HostCheck
from hotupgrade_agent.fetch.outbound import Outbound
from hotupgrade_agent.http.serve import Answer, Connection, Handler, Request, Service, routed
from hotupgrade_agent.launcher.client import Launcher, LauncherUnreachable
from hotupgrade_agent.server.listener import Listener
from hotupgrade_agent.server.messages import for_operator
from hotupgrade_agent.server.pod_api import PodApi
from hotupgrade_agent.server.status_api import StatusApi
from hotupgrade_agent.server.target import Target
from hotupgrade_agent.server.upgrade_api import UpgradeApi
from hotupgrade_agent.settings import Settings
from hotupgrade_agent.store import TRUST, Store
from hotupgrade_agent.telemetry import metrics
from hotupgrade_agent.upgrade.journal import serving_since
from hotupgrade_api.bounded_server import BoundedServer
from hotupgrade_api.launcher_messages import LauncherStatus

MAX_BODY_BYTES = 1 << 20
MAX_PLAIN_BODY_BYTES = 1 << 10  # it is ignored
MOST_PLAIN_CONNECTIONS = 32  # a kubelet and some Prometheus servers; each takes up to 200 kB
IDLE_SECONDS = 3600.0  # without a request
PLAIN_IDLE_SECONDS = 75.0  # Prometheus usually sends one every minute or more often


class Server:
    def __init__(
        self,
        settings: Settings,
        store: Store,
        launcher: Launcher,
        upgrade: PodUpgrade,
        pem: bytes,
    ) -> None:
        """pem: the agent's key and certificate."""
        self._settings = settings
        self._store = store
        self._launcher = launcher
        self._upgrade = upgrade
        self._one_scrape = asyncio.Lock()  # commands need the launcher's other connections
        self._listener = Listener(
            lambda: Connection(self._api), settings.bind_address, settings.agent_port, pem
        )
        handle = for_operator(routed(self._routes()))
        self._api: Service = Service(handle, MAX_BODY_BYTES, IDLE_SECONDS, cancels=False)

    def _routes(self) -> dict[str, Handler]:
        target, listener = Target(self._settings, self._store), self._listener
        status = StatusApi(
            self._settings, self._store, self._launcher, self._upgrade, target, listener
        )
        upgrade = UpgradeApi(target, self._store, self._launcher, self._upgrade, status)
        hosts = HostCheck(self._store, Outbound.of(self._settings))
        pod = PodApi(self._settings, self._store, target, listener, status, hosts)
        return {
            "GET /v1/status": status.get,
            "POST /v1/watch": status.watch,
            "PUT /v1/upgrade": upgrade.begin,
            "PUT /v1/weight": upgrade.set_weight,
            "PUT /v1/permit": upgrade.permit,
            "POST /v1/promote": upgrade.promote,
            "POST /v1/rollback": upgrade.roll_back,
            "POST /v1/reach": pod.reach,
            "PUT /v1/trust": pod.trust,
            "PUT /v1/owner": pod.own,
        }

    async def start(self) -> None:
        await self._trust_operator()
        handle = routed({"GET /healthz": _healthz, "GET /metrics": self._metrics})
        plain = Service(handle, MAX_PLAIN_BODY_BYTES, PLAIN_IDLE_SECONDS, cancels=True)
        server = BoundedServer(lambda: Connection(plain), None, MOST_PLAIN_CONNECTIONS)
        await server.start(self._settings.bind_address, self._settings.metrics_port)

    async def _trust_operator(self) -> None:
        """Uses the CA bundle of the operator's last update, or else that of the injection."""
        if updated := self._store.trust():
            try:
                await self._listener.trust(updated)
                return
            except (ssl.SSLError, ValueError) as error:
                self._store.set_aside(TRUST, error)
        await self._listener.trust(self._settings.ca_bundle)

    async def _metrics(self, _: Request) -> Answer:
        launcher: LauncherStatus | None = None
        with suppress(LauncherUnreachable):
            async with self._one_scrape:
                launcher = await self._launcher.measure()
        metrics.update(launcher, serving_since(self._upgrade.journal))
        return Answer(HTTPStatus.OK, generate_latest(metrics.REGISTRY), "text/plain")


async def _healthz(_: Request) -> Answer:
    return Answer(HTTPStatus.OK, b"ok\n")
