"""Calls the operator's webhook for changed Deployments, as the chart tells an API server to."""

import base64
import json
import ssl
from collections.abc import Callable

import aiohttp
from aiohttp import web

from hotupgrade_demo.manifests import OPERATOR
from hotupgrade_demo.object_store import Object

SERVICE = "hotupgrade-operator.hotupgrade-system.svc"
TIMEOUT = aiohttp.ClientTimeout(total=30)  # the longest that Kubernetes allows


class HoldWebhook:
    """authority: returns the operator's CA."""

    def __init__(self, port: int, authority: Callable[[], str]) -> None:
        self._url = f"https://127.0.0.1:{port}/hold"
        self._authority = authority

    async def review(self, request: web.Request, before: Object, after: Object) -> Object:
        """The object to store. Without an answer, this is `after`."""
        by_operator = request.headers.get("Authorization") == f"Bearer {OPERATOR}"
        if after["kind"] != "Deployment" or by_operator or before["spec"] == after["spec"]:
            return after
        namespace = after["metadata"]["namespace"]
        asked = {"uid": "demo", "namespace": namespace, "object": after, "oldObject": before}
        try:
            async with (
                aiohttp.ClientSession(timeout=TIMEOUT) as session,
                session.post(
                    self._url,
                    json={"request": asked},
                    ssl=ssl.create_default_context(cadata=self._authority()),
                    server_hostname=SERVICE,
                ) as answer,
            ):
                response = (await answer.json())["response"]
        except aiohttp.ClientError, TimeoutError:
            return after
        for operation in json.loads(base64.b64decode(response.get("patch", "W10="))):
            _, half, field = operation["path"].split("/")  # such as /spec/paused
            after = {**after, half: {**after[half], field: operation["value"]}}
        return after
