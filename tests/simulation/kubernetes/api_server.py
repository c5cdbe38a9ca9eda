"""The API server: the demo's store of objects, with the rules of each verb.

Objects are never changed in place, so the models read them without a copy.
"""

import math
from datetime import timedelta

from hotupgrade_api import clock
from hotupgrade_demo.kinds import KINDS, Kind
from hotupgrade_demo.object_store import Change, ObjectStore, merge
from hotupgrade_operator.objects.kube.timestamps import format_time
from tests.simulation.kubernetes.admission import WORKLOADS, Admission, Refusal, Write
from tests.simulation.timing import Delay
from tests.worlds.velero import HAS_EPHEMERAL

MORE_KINDS = (
    Kind("v1", "nodes", "Node", namespaced=False),
    Kind("v1", "services", "Service"),
    Kind("v1", "resourcequotas", "ResourceQuota"),
    Kind("policy/v1", "poddisruptionbudgets", "PodDisruptionBudget"),
)
BY_PLURAL = {kind.plural: kind for kind in (*KINDS, *MORE_KINDS)}
PLURALS = {kind.kind.lower(): plural for plural, kind in BY_PLURAL.items()}
DEFAULTS = {
    "deployments": {"strategy": {"type": "RollingUpdate"}},
    "statefulsets": {
        "podManagementPolicy": "OrderedReady",
        "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}},
    },
    "daemonsets": {
        "updateStrategy": {
            "type": "RollingUpdate",
            "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1},
        }
    },
}
PROBE_DEFAULTS = {"periodSeconds": 10, "timeoutSeconds": 1, "successThreshold": 1}
TEMPLATE_GENERATION = "deprecated.daemonset.template.generation"
NAME_LETTERS = "bcdfghjklmnpqrstvwxz2456789"


class ApiServer(ObjectStore):
    """subscribers: get each change, and who has caused it. deleted: namespaces. Each verb raises
    Refusal."""

    def __init__(self, timing):
        super().__init__()
        self.timing, self.subscribers, self.deleted = timing, [], set()
        self.admission = Admission(self)
        self._user = ""

    def require(self, plural, namespace, name):
        if (found := self.get(plural, namespace, name)) is None:
            raise Refusal(404, f'{plural} "{name}" not found')
        return found

    async def create(self, user, plural, namespace, body, dry_run=False):
        await self.timing.wait(Delay.REQUEST)
        body = _with_defaults(plural, {**body, "kind": BY_PLURAL[plural].kind})
        body["metadata"]["namespace"] = namespace
        body.pop("status", None)
        write = Write(user, "CREATE", plural, namespace, dry_run=dry_run)
        body = _with_defaults(plural, await self.admission.admit(write, None, body))
        if namespace in self.deleted:
            raise Refusal(403, f"namespace {namespace} is being terminated")
        meta = body["metadata"]
        if "name" not in meta:
            meta["name"] = meta["generateName"] + "".join(
                self.timing.dice.choices(NAME_LETTERS, k=5)
            )
        if plural == "pods":
            if body["spec"].get("ephemeralContainers"):
                raise Refusal(422, f'Pod "{meta["name"]}" is invalid: {HAS_EPHEMERAL}')
            self.admission.check_quota(namespace, meta["name"])
            body["status"] = {"phase": "Pending"}
        if self.get(plural, namespace, meta["name"]):
            raise Refusal(409, f'{plural} "{meta["name"]}" already exists')
        if plural == "hotupgrades":  # the token of a rolling update has only its first part
            meta["uid"] = f"{self.version:08x}-0000-4000-8000-000000000000"
        if plural == "daemonsets":
            meta["annotations"] = {TEMPLATE_GENERATION: "1"} | meta.get("annotations", {})
        if dry_run:
            return body
        created = await self._put(user, plural, namespace, body)
        await self._collect_garbage(namespace)
        return created

    async def replace(self, user, plural, body, part=""):
        meta = body["metadata"]
        return await self.update(
            user, plural, meta["namespace"], meta["name"], lambda _: body, part
        )

    async def patch(self, user, plural, target, patch, part=""):
        """target: the object, in any version."""
        meta = target["metadata"]

        def change(found):
            return merge(found, patch, by_name=plural != "hotupgrades" and part != "status")

        return await self.update(user, plural, meta["namespace"], meta["name"], change, part)

    async def update(self, user, plural, namespace, name, change, part=""):
        """change: makes the new object of the stored one. part: the subresource."""
        await self.timing.wait(Delay.REQUEST)
        while True:
            before = self.require(plural, namespace, name)
            after = _confined(plural, part, before, change(before))
            write = Write(user, "UPDATE", plural, namespace, part)
            admitted = await self.admission.admit(write, before, after)
            if self.get(plural, namespace, name) is before:  # otherwise it has changed meanwhile
                break
        after = after if admitted is after else _confined(plural, part, before, admitted)
        if plural == "daemonsets" and after["spec"]["template"] != before["spec"]["template"]:
            count = int(before["metadata"]["annotations"][TEMPLATE_GENERATION]) + 1
            after = merge(after, {"metadata": {"annotations": {TEMPLATE_GENERATION: str(count)}}})
        return before if after == before else await self._put(user, plural, namespace, after)

    async def remove(self, user, plural, namespace, name, options=None):
        """A pod on a node stays until its kubelet has stopped it."""
        await self.timing.wait(Delay.REQUEST)
        options, found = options or {}, self.require(plural, namespace, name)
        uid = options.get("preconditions", {}).get("uid", found["metadata"]["uid"])
        await self.admission.admit(Write(user, "DELETE", plural, namespace), found, None)
        found = self.require(plural, namespace, name)
        if uid != found["metadata"]["uid"]:
            raise Refusal(409, f"Precondition failed: UID in precondition: {uid}")
        runs = plural == "pods" and found["spec"].get("nodeName") and not has_ended(found)
        own = found["spec"].get("terminationGracePeriodSeconds", 30) if runs else 0
        if not (seconds := options.get("gracePeriodSeconds", own)):
            await self.erase(user, plural, found)
        elif not is_terminating(found):
            at = format_time(clock.now() + timedelta(seconds=seconds))
            await self._put(
                user, plural, namespace, merge(found, {"metadata": {"deletionTimestamp": at}})
            )

    async def erase(self, user, plural, found):
        """At once."""
        meta, self._user = found["metadata"], user
        await self.delete(BY_PLURAL[plural], meta["namespace"], meta["name"])
        if plural == "hotupgrades":
            await self._collect_garbage(meta["namespace"])

    async def _collect_garbage(self, namespace):
        """Deletes the pods whose HotUpgrade is gone, also those that were created after that."""
        owners = {each["metadata"]["uid"] for each in self.all("hotupgrades", namespace)}
        for pod in self.all("pods", namespace):
            if owner_of(pod).get("kind") == "HotUpgrade" and owner_of(pod)["uid"] not in owners:
                await self.erase("garbage-collector", "pods", pod)

    async def _put(self, user, plural, namespace, body):
        self._user = user
        return await self.put(BY_PLURAL[plural], namespace, {**body})

    def _is_same_generation(self, kind, before, after):
        """A Deployment's annotations count too, because its ReplicaSets get them."""
        notes = [each["metadata"].get("annotations") for each in (before, after)]
        is_status = before.get("status") != after.get("status")
        has_other_notes = kind.plural == "deployments" and notes[0] != notes[1] and not is_status
        return super()._is_same_generation(kind, before, after) and not has_other_notes

    async def _notify(self, kind, change, body, before):
        if change == "DELETED":
            body = merge(body, {"metadata": {"resourceVersion": str(self.version)}})
        self.changes.append(made := Change(self.version, kind.plural, change, body, before))
        for subscriber in list(self.subscribers):
            subscriber(made, self._user)


def owner_of(found):
    owners = found["metadata"].get("ownerReferences", ())
    return next((each for each in owners if each.get("controller")), {})


def is_terminating(found):
    return "deletionTimestamp" in found["metadata"]


def has_ended(pod):
    return pod["status"]["phase"] in ("Succeeded", "Failed")


def is_ready(pod):
    conditions = pod["status"].get("conditions", ())
    return any((each["type"], each["status"]) == ("Ready", "True") for each in conditions)


def rolling_limits(deployment):
    """How many pods may be added, and how many may be down, with the default of 25 % for both."""
    replicas = deployment["spec"]["replicas"]
    return math.ceil(replicas / 4), replicas // 4


def _confined(plural, part, before, after):
    """A write changes either the status or the rest. Raises Refusal."""
    known, given = before["metadata"], after["metadata"]
    if given.get("resourceVersion", known["resourceVersion"]) != known["resourceVersion"]:
        raise Refusal(409, "the object has been modified; apply your changes to the latest version")
    if given.get("uid", known["uid"]) != known["uid"]:
        raise Refusal(422, "metadata.uid: Invalid value: field is immutable")
    if part == "status":
        is_noted = plural == "deployments" and "annotations" in given
        meta = known | {"annotations": given["annotations"]} if is_noted else known
        return before | {"metadata": meta, "status": after["status"]}
    if part:
        return before | {"spec": _without_empty(after["spec"])}
    fixed = ("uid", "resourceVersion", "generation", "creationTimestamp", "namespace")
    meta = _without_empty(given) | {key: known[key] for key in fixed}
    if plural == "pods":
        return before | {"metadata": meta, "spec": after["spec"]}
    return (
        before
        | _with_defaults(plural, {k: v for k, v in after.items() if k != "status"})
        | {"metadata": meta}
    )


def _with_defaults(plural, body):
    """A copy. It has those defaults that the operator or a model reads."""
    if plural == "hotupgrades":
        return {**body, "metadata": _without_empty(body["metadata"])}
    body = _without_empty(body)
    if plural in (*WORKLOADS, "replicasets", "pods"):
        spec = body["spec"] = DEFAULTS.get(plural, {}) | body["spec"]
        pod = spec if plural == "pods" else spec["template"]["spec"]
        pod.setdefault("restartPolicy", "Always")
        for container in (*pod.get("initContainers", ()), *pod["containers"]):
            for name in ("startupProbe", "readinessProbe", "livenessProbe"):
                if name in container:
                    container[name] = PROBE_DEFAULTS | {"failureThreshold": 3} | container[name]
    return body


def _without_empty(value):
    """A copy. Go leaves out null, and empty lists and maps; an empty struct stays."""
    if isinstance(value, list):
        return [_without_empty(each) for each in value]
    if not isinstance(value, dict):
        return value
    return {
        key: _without_empty(each)
        for key, each in value.items()
        if each or not (each is None or each == [] or key in ("labels", "annotations"))
    }
