"""Stands in for the ApiClient of the library `kubernetes`, below all code of the product."""

import asyncio
import math
from collections import deque
from dataclasses import dataclass

import msgspec

from hotupgrade_api import clock
from hotupgrade_api.agent_messages import AUDIENCE
from hotupgrade_demo.object_store import as_watched, is_selected, merge
from tests.simulation.kubernetes.admission import Refusal
from tests.simulation.kubernetes.api_server import BY_PLURAL
from tests.simulation.loop import RUNNING, Program
from tests.simulation.timing import Delay

VERSION = {"gitVersion": "v1.35.0"}
BOOKMARK_SECONDS = 60


@dataclass(frozen=True)
class Request:
    """plural, namespace, name, part: of its path. body: as JSON."""

    method: str
    plural: str
    namespace: str
    name: str
    part: str
    query: dict
    content_type: str
    body: bytes

    @property
    def writes(self):
        """Events change nothing that a program reads."""
        is_question = self.plural in ("tokenreviews", "events") or "dryRun" in self.query
        return self.method != "GET" and not is_question


class Response:
    """Both the library's response and aiohttp's."""

    reason = ""

    def __init__(self, status, body=b"", content=None):
        self.status, self.headers, self._body = status, {}, body
        self.response, self.content = self, content or self

    async def read(self, _most=None):
        body, self._body = self._body, b""
        return body

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_):
        if self.content is not self:
            self.content.close()


class Watch:
    """The changes of one kind, in their order, each after a delay. lag: returns further seconds."""

    def __init__(self, server, plural, query, lag):
        self._server, self._plural, self._query, self._lag = server, plural, query, lag
        self._waiting, self._arrived = deque(), asyncio.Event()
        self._ends_at = clock.monotonic() + float(query.get("timeoutSeconds", math.inf))
        self._version = int(query["resourceVersion"])
        for change in server.changes:
            if change.version > self._version:
                self._add(change, "")
        server.subscribers.append(self._add)

    async def next(self):
        while not self._waiting:
            self._arrived.clear()
            await self._arrived.wait()
        if (left := self._waiting[0][0] - clock.monotonic()) > 0:
            await asyncio.sleep(left)
        _, change = self._waiting.popleft()
        self._version = change.version
        return change

    async def readany(self):
        if clock.monotonic() >= self._ends_at:
            return b""
        try:
            async with asyncio.timeout(BOOKMARK_SECONDS):
                change = await self.next()
            line = {"type": change.type, "object": change.object}
        except TimeoutError:
            version = {"resourceVersion": str(self._version)}
            line = {"type": "BOOKMARK", "object": {"metadata": version}}
        return msgspec.json.encode(line) + b"\n"

    def close(self):
        self._server.subscribers.remove(self._add)

    def _add(self, change, _user):
        if change.plural == self._plural and (watched := as_watched(self._query, change)):
            delay = self._server.timing.seconds(Delay.WATCH) + self._lag(self._plural)
            self._waiting.append((clock.monotonic() + delay, watched))
            self._arrived.set()


class ApiClient:
    """The API server finishes a request even if its sender is killed."""

    def __init__(self, server, user):
        self._server, self._user = server, user
        self._requests = Program("API server")

    def lag(self, _plural):
        """Further seconds until a watch reports a change."""
        return 0.0

    async def param_serialize(
        self, method, path, query_params=(), header_params=None, body=None, **_
    ):
        words = path.split("/")[3 if path.startswith("/api/") else 4 :]
        namespace = ""
        if len(words) > 2 and words[0] == "namespaces":
            _, namespace, *words = words
        plural, name, part = (*words, "", "", "")[:3]
        kind, raw = (header_params or {}).get("Content-Type", ""), msgspec.json.encode(body)
        return (Request(method, plural, namespace, name, part, dict(query_params), kind, raw),)

    async def call_api(self, request, **_):
        if (sender := RUNNING.get()) and sender.is_dead:
            raise asyncio.CancelledError
        if request.method == "GET":
            return await self._respond(request)
        return await asyncio.shield(self._requests.start(self._respond(request)))

    async def _respond(self, request):
        try:
            answer = await (self._read if request.method == "GET" else self._write)(request)
        except Refusal as refusal:
            return Response(refusal.status, msgspec.json.encode({"message": str(refusal)}))
        if isinstance(answer, Watch):
            return Response(200, content=answer)
        return Response(200, msgspec.json.encode(answer))

    async def _read(self, request):
        server, plural = self._server, request.plural
        await server.timing.wait(Delay.REQUEST)
        if not plural:
            return VERSION
        if plural not in BY_PLURAL or request.part:  # the model keeps no logs
            raise Refusal(404, "the server could not find the requested resource")
        if request.name:
            return server.require(plural, request.namespace, request.name)
        if "watch" in request.query:
            return Watch(server, plural, request.query, self.lag)
        found = server.all(plural, request.namespace or None)
        items = [each for each in found if is_selected(request.query, each)]
        if plural == "resourcequotas":
            items = [self._with_usage(each) for each in items]
        items.sort(key=lambda each: each["metadata"]["name"])
        return {"metadata": {"resourceVersion": str(server.version)}, "items": items}

    async def _write(self, request):
        server, body = self._server, msgspec.json.decode(request.body)
        target = (self._user, request.plural, request.namespace)
        if request.plural == "tokenreviews":  # a pod's token is its UID
            user = {"extra": {"authentication.kubernetes.io/pod-uid": [body["spec"]["token"]]}}
            return {"status": {"authenticated": True, "audiences": [AUDIENCE], "user": user}}
        if request.method == "POST":
            return await server.create(*target, body, "dryRun" in request.query)
        if request.method == "DELETE":
            await server.remove(*target, request.name, body)
            return {}
        by_name = "strategic" in request.content_type

        def change(found):
            return merge(found, body, by_name) if request.method == "PATCH" else body

        return await server.update(*target, request.name, change, request.part)

    def _with_usage(self, quota):
        hard = quota["spec"]["hard"]
        pods = self._server.admission.counted_pods(quota["metadata"]["namespace"])
        used = dict.fromkeys(hard, "0") | {"pods": str(pods)}
        return quota | {"status": {"hard": hard, "used": used}}
