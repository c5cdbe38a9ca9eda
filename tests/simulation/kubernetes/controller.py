"""What the controllers of all workloads have in common, and the controller of ReplicaSets."""

import asyncio
import hashlib
import json
from collections import Counter

from hotupgrade_demo.object_store import merge
from tests.simulation.kubernetes.admission import CONTROLLER, Refusal
from tests.simulation.kubernetes.api_server import (
    BY_PLURAL,
    has_ended,
    is_ready,
    is_terminating,
    owner_of,
)
from tests.simulation.loop import Program, later
from tests.simulation.timing import Delay

FIRST_RETRY_SECONDS, MOST_RETRY_SECONDS = 0.005, 1000  # of client-go's work queue
DELETION_COST = "controller.kubernetes.io/pod-deletion-cost"


class Controller:
    """PLURAL: of its objects. OWNS: a change of these makes it look at its objects again."""

    PLURAL, OWNS = "", ()

    def __init__(self, server):
        self.server, self._due, self._wake = server, {}, asyncio.Event()
        self._failures, self._retries = Counter(), {}
        server.subscribers.append(self._changed)
        Program(self.PLURAL).start(self._run())

    async def sync(self, found):
        """Raises Refusal."""
        raise NotImplementedError

    async def claim(self, owner, plural):
        """Its objects of this kind. It adopts those without an owner that it selects, and releases
        those that it no longer selects."""
        meta, selector, own = owner["metadata"], owner["spec"]["selector"]["matchLabels"], []
        for each in self.server.all(plural, meta["namespace"]):
            uid = owner_of(each).get("uid")
            is_selected = selector.items() <= each["metadata"].get("labels", {}).items()
            if uid == meta["uid"] and is_selected:
                own.append(each)
            elif uid == meta["uid"]:
                await self._set_owners(plural, each, None)
            elif uid is None and is_selected and not is_terminating(each):
                own.append(await self._set_owners(plural, each, [self.reference(owner)]))
        return own

    def reference(self, owner):
        kind, meta = BY_PLURAL[self.PLURAL].kind, owner["metadata"]
        names = {"kind": kind, "name": meta["name"], "uid": meta["uid"]}
        return {"apiVersion": "apps/v1", **names, "controller": True, "blockOwnerDeletion": True}

    async def create_pod(self, owner, template, more):
        """more: a merge patch for the pod."""
        meta = owner["metadata"]
        own = {"generateName": f"{meta['name']}-", "ownerReferences": [self.reference(owner)]}
        pod = merge(merge(template, {"metadata": own}), more)
        await self.server.create(CONTROLLER, "pods", meta["namespace"], pod)

    async def delete_pod(self, pod):
        meta = pod["metadata"]
        await self.server.remove(CONTROLLER, "pods", meta["namespace"], meta["name"])

    async def write_status(self, found, status):
        status = {key: value for key, value in status.items() if value or key == "replicas"}
        status["observedGeneration"] = found["metadata"]["generation"]
        if status != found.get("status"):
            await self.server.replace(CONTROLLER, self.PLURAL, found | {"status": status}, "status")

    async def _set_owners(self, plural, found, owners):
        change = {"metadata": {"uid": found["metadata"]["uid"], "ownerReferences": owners}}
        return await self.server.patch(CONTROLLER, plural, found, change)

    def _changed(self, change, _user):
        if change.plural == self.PLURAL or change.plural in self.OWNS:
            for each in self.server.all(self.PLURAL, change.object["metadata"]["namespace"]):
                self._add((each["metadata"]["namespace"], each["metadata"]["name"]))

    def _add(self, key):
        self._due[key] = None
        self._wake.set()

    async def _run(self):
        while True:
            await self._wake.wait()
            await self.server.timing.wait(Delay.CONTROLLER)
            self._wake.clear()
            due, self._due = self._due, {}
            for key in due:
                try:
                    if found := self.server.get(self.PLURAL, *key):
                        await self.sync(found)
                    self._failures.pop(key, None)
                except Refusal:
                    self._retry(key)

    def _retry(self, key):
        """Of two retries, the queue keeps the earlier one."""
        seconds = min(FIRST_RETRY_SECONDS * 2 ** min(self._failures[key], 20), MOST_RETRY_SECONDS)
        self._failures[key] += 1
        now, planned = asyncio.get_running_loop().time(), self._retries.get(key)
        if planned is None or not now < planned.when() <= now + seconds:
            self._retries[key] = later(seconds, self._add, key)


class ReplicaSetController(Controller):
    PLURAL, OWNS = "replicasets", ("pods",)

    async def sync(self, found):
        own = await self.claim(found, "pods")
        pods = [each for each in own if not (is_terminating(each) or has_ended(each))]
        wanted, ready = found["spec"]["replicas"], sum(map(is_ready, pods))
        try:
            for _ in range(wanted - len(pods)):
                await self.create_pod(found, found["spec"]["template"], {})
            for pod in sorted(pods, key=_worth, reverse=True)[wanted:]:
                await self.delete_pod(pod)
        finally:
            counts = {"replicas": len(pods), "readyReplicas": ready, "availableReplicas": ready}
            await self.write_status(found, counts)


def hash_of(template, collisions=0):
    return hashlib.sha256(json.dumps([template, collisions], sort_keys=True).encode()).hexdigest()[
        :8
    ]


def _worth(pod):
    """The pod with the least is deleted first, and among equal ones the newest."""
    cost = int(pod["metadata"].get("annotations", {}).get(DELETION_COST, 0))
    return "nodeName" in pod["spec"], pod["status"]["phase"] == "Running", is_ready(pod), cost
