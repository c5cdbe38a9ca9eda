"""An API server's part of routes: objects by path, JSON patches, and a watch without changes."""

import asyncio
import re
from dataclasses import dataclass, field
from typing import Any

from aiohttp import web

from hotupgrade_operator.objects.kube.json_patch import Patch
from hotupgrade_operator.objects.kube.resource import Resource
from tests.functional.launcher_process import free_port
from tests.worlds.routed_world import Object, apply

CORE = "/api/v1/namespaces/{namespace}/services"
CUSTOM = "/apis/{group}/v1/namespaces/{namespace}/{plural}"


@dataclass
class RouteServer:
    """objects: by plural and name. A plural of which there are none is not served. garbled: the
    next list of all namespaces is answered by something in between."""

    objects: dict[str, dict[str, Object]]
    url: str = ""
    patched: list[str] = field(default_factory=list)  # names, in the order of the patches
    listed: int = 0
    garbled: bool = False

    async def start(self) -> None:
        app = web.Application()
        app.add_routes(
            [
                web.get("/apis/{group}/v1/{plural}", self._everywhere),
                web.get(CUSTOM, self._all),
                web.get("/api/v1/namespaces/{namespace}/{plural}", self._selected),
                web.get(f"{CUSTOM}/{{name}}", self._one),
                web.patch(f"{CUSTOM}/{{name}}", self._change),
                web.get(f"{CORE}/{{name}}", self._one),
                web.patch(f"{CORE}/{{name}}", self._change),
            ]
        )
        self._runner = web.AppRunner(app, access_log=None, shutdown_timeout=0.1)
        await self._runner.setup()
        port = free_port()
        await web.TCPSite(self._runner, "127.0.0.1", port).start()
        self.url = f"http://127.0.0.1:{port}"

    async def stop(self) -> None:
        await self._runner.cleanup()

    async def _everywhere(self, request: web.Request) -> web.StreamResponse:
        of_kind = self.objects.get(request.match_info["plural"])
        if of_kind is None:
            return web.json_response({}, status=404)
        if self.garbled:
            self.garbled = False
            return web.Response(text="<html>\n")
        if "watch" not in request.query:
            items = list(of_kind.values())
            return web.json_response({"metadata": {"resourceVersion": "1"}, "items": items})
        response = web.StreamResponse()
        await response.prepare(request)
        await asyncio.Event().wait()  # until the client goes
        return response

    async def _all(self, request: web.Request) -> web.Response:
        self.listed += 1
        of_kind = self.objects.get(request.match_info["plural"])
        if of_kind is None:
            return web.json_response({}, status=404)
        service = request.query.get("labelSelector", "").removeprefix("kubernetes.io/service-name=")
        found = [value for name, value in of_kind.items() if not service or name == service]
        return web.json_response({"items": found})

    async def _selected(self, request: web.Request) -> web.Response:
        """By name, or by labels with = and !=."""
        name = request.query.get("fieldSelector", "").removeprefix("metadata.name=")
        terms = re.findall(r"([^,!=]+)(!?)=([^,]*)", request.query.get("labelSelector", ""))
        found = [
            each
            for key, each in self.objects.get(request.match_info["plural"], {}).items()
            if name in ("", key)
            and all((each["metadata"]["labels"].get(k) == v) != bool(no) for k, no, v in terms)
        ]
        return web.json_response({"items": found})

    async def _one(self, request: web.Request) -> web.Response:
        found = self._find(request)
        return web.json_response(found or {}, status=200 if found else 404)

    async def _change(self, request: web.Request) -> web.Response:
        found = self._find(request)
        if found is None:
            return web.json_response({}, status=404)
        assert request.content_type == "application/json-patch+json"
        operations: list[Any] = await request.json()
        try:
            apply(found, Patch(Resource("", "", ""), "", tuple(operations), ""))
        except AssertionError:
            return web.json_response({}, status=422)
        self.patched.append(request.match_info["name"])
        return web.json_response(found)

    def _find(self, request: web.Request) -> Object | None:
        of_kind = self.objects.get(request.match_info.get("plural", "services"), {})
        return of_kind.get(request.match_info["name"])
