"""Writes Events on HotUpgrades."""

import hashlib
import logging
from datetime import datetime

from kubernetes.aio import client

from hotupgrade_api.plain_text import plain
from hotupgrade_api.resource import API_VERSION, GROUP, KIND
from hotupgrade_operator.clients.api.call import ApiError, api_call
from hotupgrade_operator.clients.api.object_client import ObjectClient
from hotupgrade_operator.objects.hot_upgrade import Event
from hotupgrade_operator.objects.kube.resource import EVENTS
from hotupgrade_operator.objects.kube.timestamps import format_time

log = logging.getLogger("hotupgrade.operator")

CALL_SECONDS = 2.0  # a rollback waits for its Events no longer
MAX_MESSAGE_CHARACTERS = 1000


class EventRecorder:
    def __init__(self, api: client.ApiClient) -> None:
        self._events = ObjectClient(api, EVENTS)

    async def record(
        self, namespace: str, name: str, uid: str, event: Event, now: datetime
    ) -> None:
        """Raises nothing: the status says the same as the Event. An Event that was written before
        has the same name, and is not written again."""
        identity = "\0".join((uid, event.key, event.reason, event.message))
        digest, time = hashlib.sha256(identity.encode()).hexdigest()[:16], format_time(now)
        body = {
            "metadata": {"name": f"{name}.{digest}", "namespace": namespace},
            "involvedObject": {
                "apiVersion": f"{GROUP}/{API_VERSION}",
                "kind": KIND,
                "name": name,
                "namespace": namespace,
                "uid": uid,
            },
            "reason": event.reason,
            "message": plain(event.message)[:MAX_MESSAGE_CHARACTERS],
            "type": "Warning" if event.warning else "Normal",
            "source": {"component": "hotupgrade-operator"},
            "firstTimestamp": time,
            "lastTimestamp": time,
            "count": 1,
        }
        try:
            async with api_call(CALL_SECONDS):
                await self._events.create(namespace, body)
        except ApiError as error:
            if not error.conflict:
                log.warning("cannot write an Event on %s/%s: %s", namespace, name, error)
