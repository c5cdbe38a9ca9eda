"""Runs the real operator: the parts of its leader, kopf's handlers, and the webhooks."""

import asyncio
from datetime import UTC, datetime
from functools import cache
from types import SimpleNamespace

from hotupgrade_operator import handlers
from hotupgrade_operator.admission.webhook import Webhook
from hotupgrade_operator.clients.certs.certificates import renew
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.replica.leader import Leader
from hotupgrade_operator.runtime.precedence import Precedence
from hotupgrade_operator.runtime.settings import PREFIX, Settings
from tests.simulation.kubernetes.admission import OPERATOR, WORKLOADS
from tests.simulation.kubernetes.api_client import ApiClient, Response, Watch
from tests.simulation.kubernetes.api_server import BY_PLURAL
from tests.simulation.loop import Program, later
from tests.simulation.pod.ledger import AGENT_IMAGE
from tests.simulation.timing import Delay

RIGHTS = ("FOLLOW_IMAGES", "WHOLE_IMAGES", "INSPECT_IMAGES")
SETTINGS = Settings.from_environment(
    {PREFIX + name: "true" for name in RIGHTS}
    | {f"{PREFIX}AGENT_IMAGE": AGENT_IMAGE, f"{PREFIX}POD_NAME": "operator"}
)
HANDLERS = {"hotupgrades": handlers.hot_upgrade_changed} | dict.fromkeys(
    WORKLOADS, handlers.workload_changed
)


@cache
def _identity():
    return renew(None, datetime.now(UTC), ["hotupgrade-operator"])


class Operator:
    """Two replicas. leaders: those that reconcile, which is one unless a mishap says otherwise."""

    def __init__(self, world):
        self._world, self.leaders, self._count = world, [], 0
        self._webhook, self._routes = None, {}
        world.server.admission.call = self._call_webhook
        self._start_webhook()
        self.start_leader()

    def kill(self):
        """Both replicas."""
        if self._webhook:
            self._webhook.kill()
            self._webhook = None
            later(self._world.timing.seconds(Delay.RESTART), self._start_webhook)
        for leader in list(self.leaders):
            self.kill_leader(leader)

    def kill_leader(self, leader):
        if leader in self.leaders:
            self.leaders.remove(leader)
            leader.kill()
            later(self._world.timing.seconds(Delay.LEASE), self._take_lease)

    def start_leader(self):
        self._count += 1
        self.leaders.append(program := Program(f"operator {self._count}"))
        program.start(self._lead(program))

    def _take_lease(self):
        if self._webhook is None:
            later(1, self._take_lease)
        elif not self.leaders:
            self.start_leader()

    async def _lead(self, program):
        api, identity = LeaderClient(self._world, program), _identity()
        certificates = SimpleNamespace(identity=identity, subscribe=lambda use: use(identity))
        leader = Leader(api, certificates, SETTINGS, lambda *_: True)
        for plural in HANDLERS:
            program.start(self._watch(api, leader, plural))
        await leader.run()

    async def _watch(self, api, leader, plural):
        """In place of kopf."""
        server, memo = self._world.server, SimpleNamespace(leader=leader)

        async def report(change, found):
            meta = Metadata(found["metadata"])
            await HANDLERS[plural](type=change, resource=BY_PLURAL[plural], meta=meta, memo=memo)

        watch = Watch(server, plural, {"resourceVersion": server.version}, api.lag)
        try:
            for found in server.all(plural):
                await report(None, found)
            while change := await watch.next():
                await report(change.type, change.object)
        finally:
            watch.close()

    def _start_webhook(self):
        cluster = Cluster(ApiClient(self._world.server, OPERATOR), follows_images=True)
        webhook = Webhook(cluster, SETTINGS, Precedence())
        webhook.set_identity(_identity())
        self._routes = {each.path: each.handler for each in webhook.routes()}
        self._webhook = Program("webhook")

    async def _call_webhook(self, path, review):
        await self._world.timing.wait(Delay.REQUEST)
        if self._webhook is None or self._world.mishaps.misses_webhook():
            self._world.note(f"the webhook {path} is missed")
            return None
        answer = self._webhook.start(self._routes[path](Response(200, review)))
        try:
            await asyncio.wait([answer])
        finally:
            answer.cancel()
        return None if answer.cancelled() or answer.exception() else answer.result().body


class Metadata(dict):
    """As kopf passes it."""

    @property
    def labels(self):
        return self.get("labels", {})


class LeaderClient(ApiClient):
    """Mishaps happen at its writes, and to its watches."""

    def __init__(self, world, program):
        super().__init__(world.server, OPERATOR)
        self._mishaps, self._program = world.mishaps, program

    def lag(self, plural):
        return self._mishaps.watch_lag(self._program, plural)

    async def call_api(self, request, **_):
        if not request.writes or self._program.is_dead:
            return await super().call_api(request)
        self._mishaps.before_write(self._program)
        response = await super().call_api(request)
        self._mishaps.after_write(self._program)
        await asyncio.sleep(0)  # a kill takes effect
        if response.status < 400 and self._mishaps.answers_with_error():
            return Response(500, b'{"message": "etcdserver: request timed out"}')
        return response
