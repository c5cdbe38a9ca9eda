"""The controllers of StatefulSets and DaemonSets, with their default strategies."""

from hotupgrade_demo.object_store import merge
from hotupgrade_operator.objects.kube.labels import node_name
from tests.simulation.kubernetes.admission import CONTROLLER
from tests.simulation.kubernetes.api_server import (
    TEMPLATE_GENERATION,
    has_ended,
    is_ready,
    is_terminating,
)
from tests.simulation.kubernetes.controller import Controller, hash_of

REVISION_HASH, GENERATION = "controller-revision-hash", "pod-template-generation"


class RevisionController(Controller):
    OWNS = ("pods",)

    async def revision_of(self, found):
        """The ControllerRevision of its template, which gets the highest number."""
        meta, template = found["metadata"], found["spec"]["template"]
        every = await self.claim(found, "controllerrevisions")
        data = {"spec": {"template": template | {"$patch": "replace"}}}
        highest = max((each["revision"] for each in every), default=0)
        same = next((each for each in every if each["data"] == data), None)
        if same and same["revision"] == highest:
            return same
        if same:
            newest = same | {"revision": highest + 1}
            return await self.server.replace(CONTROLLER, "controllerrevisions", newest)
        own = {
            "name": f"{meta['name']}-{hash_of(template)}",
            "labels": template["metadata"]["labels"] | {REVISION_HASH: hash_of(template)},
            "ownerReferences": [self.reference(found)],
        }
        body = {"metadata": own, "data": data, "revision": highest + 1}
        return await self.server.create(CONTROLLER, "controllerrevisions", meta["namespace"], body)


class StatefulSetController(RevisionController):
    PLURAL = "statefulsets"

    async def sync(self, found):
        update = (await self.revision_of(found))["metadata"]["name"]
        pods = {_ordinal(pod): pod for pod in await self.claim(found, "pods")}
        try:
            await self._change_one(found, pods, update)
        finally:
            await self._report(found, list(pods.values()), update)

    async def _change_one(self, found, pods, update):
        wanted = range(found["spec"]["replicas"])
        for ordinal in wanted:
            if (pod := pods.get(ordinal)) is None:
                return await self._create(found, ordinal, update)
            if has_ended(pod) and not is_terminating(pod):
                return await self.delete_pod(pod)
            if is_terminating(pod) or not is_ready(pod):
                return None
        if extra := sorted(pods.keys() - wanted):
            last = pods[extra[-1]]
            first_unhealthy = next((pods[n] for n in extra if not is_ready(pods[n])), None)
            may_go = not is_terminating(last) and (is_ready(last) or last is first_unhealthy)
            return await self.delete_pod(last) if may_go else None
        outdated = (pods[n] for n in reversed(wanted) if _label(pods[n], REVISION_HASH) != update)
        return await self.delete_pod(pod) if (pod := next(outdated, None)) else None

    async def _create(self, found, ordinal, update):
        spec, name = found["spec"], f"{found['metadata']['name']}-{ordinal}"
        labels = {
            REVISION_HASH: update,
            "statefulset.kubernetes.io/pod-name": name,
            "apps.kubernetes.io/pod-index": str(ordinal),
        }
        claims = [each["metadata"]["name"] for each in spec.get("volumeClaimTemplates", ())]
        volumes = [
            {"name": n, "persistentVolumeClaim": {"claimName": f"{n}-{name}"}} for n in claims
        ]
        own = {"hostname": name, "subdomain": spec["serviceName"]}
        own["volumes"] = [*volumes, *spec["template"]["spec"].get("volumes", ())]
        more = {"metadata": {"name": name, "labels": labels}, "spec": own}
        await self.create_pod(found, spec["template"], more)

    async def _report(self, found, pods, update):
        current = found.get("status", {}).get("currentRevision", update)
        labels = [_label(pod, REVISION_HASH) for pod in pods if not is_terminating(pod)]
        ready = sum(map(is_ready, pods))
        if labels.count(update) == ready == len(pods) == found["spec"]["replicas"]:
            current = update
        status = {
            "replicas": len(pods),
            "readyReplicas": ready,
            "availableReplicas": ready,
            "currentReplicas": labels.count(current),
            "updatedReplicas": labels.count(update),
            "currentRevision": current,
            "updateRevision": update,
            "conditions": found.get("status", {}).get("conditions"),
        }
        await self.write_status(found, status)


class DaemonSetController(RevisionController):
    PLURAL = "daemonsets"

    async def sync(self, found):
        labels = {
            REVISION_HASH: _label(await self.revision_of(found), REVISION_HASH),
            GENERATION: found["metadata"]["annotations"][TEMPLATE_GENERATION],
        }
        nodes = [node["metadata"]["name"] for node in self.server.all("nodes")]
        pods = await self.claim(found, "pods")
        new = [pod for pod in pods if labels.items() & pod["metadata"]["labels"].items()]
        ready = sum(is_ready(pod) and not is_terminating(pod) for pod in pods)
        try:
            if free := sorted({*nodes} - {node_name(pod["spec"]) for pod in pods}):
                for node in free:
                    await self._create(found, node, labels)
            else:
                await self._roll([pod for pod in pods if pod not in new], len(nodes) - ready)
        finally:
            status = {
                "desiredNumberScheduled": len(nodes),
                "currentNumberScheduled": len(pods),
                "updatedNumberScheduled": len(new),
                "numberReady": ready,
                "numberAvailable": ready,
                "numberUnavailable": len(nodes) - ready,
                "conditions": found.get("status", {}).get("conditions"),
            }
            await self.write_status(found, status)

    async def _roll(self, old, unavailable):
        """An old pod that is not available is replaced at once."""
        present = [pod for pod in old if not is_terminating(pod)]
        broken = [pod for pod in present if not is_ready(pod)]
        for pod in broken or ([] if unavailable else present[:1]):
            await self.delete_pod(pod)

    async def _create(self, found, node, labels):
        field = {"key": "metadata.name", "operator": "In", "values": [node]}
        required = {"nodeSelectorTerms": [{"matchFields": [field]}]}
        affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}
        more = {"metadata": {"labels": labels}, "spec": {"affinity": affinity}}
        await self.create_pod(found, merge(found["spec"]["template"], more), {})


def _ordinal(pod):
    return int(pod["metadata"]["name"].rpartition("-")[2])


def _label(found, name):
    return found["metadata"]["labels"].get(name)
