"""Asks the operator's webhook to inject a pod, as the API server does."""

import base64
import json
import math
import ssl

import aiohttp

from bench.fleet.workloads import Object
from hotupgrade_demo.hold_webhook import SERVICE
from hotupgrade_operator.admission.webhook import PATH

TIMEOUT_SECONDS = 5.0  # as in the chart


class Webhook:
    def __init__(self, port: int, ca_bundle: str) -> None:
        """ca_bundle: the operator's, as PEM."""
        self._url = f"https://127.0.0.1:{port}{PATH}"
        self._context = ssl.create_default_context(cadata=ca_bundle)
        # As API servers prefer. The system's default may take much more of the operator's time.
        self._context.set_ecdh_curve("X25519")

    async def inject(self, session: aiohttp.ClientSession, pod: Object) -> Object:
        """The pod with its patch. Unchanged if there is no answer in time: its failurePolicy is
        Ignore."""
        request = {"uid": "bench", "namespace": pod["metadata"]["namespace"], "object": pod}
        try:
            async with session.post(
                self._url,
                json={"request": request},
                ssl=self._context,
                server_hostname=SERVICE,
                timeout=aiohttp.ClientTimeout(total=TIMEOUT_SECONDS, ceil_threshold=math.inf),
            ) as answer:
                response = (await answer.json())["response"]
        except aiohttp.ClientError, TimeoutError:
            return pod
        for operation in json.loads(base64.b64decode(response.get("patch", "W10="))):
            _, half, field = operation["path"].split("/")  # such as /spec/containers
            pod = {**pod, half: {**pod[half], field: operation["value"]}}
        return pod
