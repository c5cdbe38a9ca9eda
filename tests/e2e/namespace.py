"""The namespace of a test: its objects, and diagnostics after a timeout."""

import json
import subprocess
import uuid
from collections.abc import Callable
from contextlib import ExitStack

import msgspec

from hotupgrade_api.pod_layout import AGENT_CONTAINER
from hotupgrade_api.resource import ANNOTATION_REQUEST
from hotupgrade_api.resource_status import Condition, HotUpgradeStatus
from tests.e2e.cluster import WAIT_SECONDS, Cluster, Object, until
from tests.e2e.pod import Pod

OPERATOR_NAMESPACE = "hotupgrade-system"
OPERATOR_SELECTOR = "app.kubernetes.io/component=operator"
OPERATOR_USER = f"system:serviceaccount:{OPERATOR_NAMESPACE}:hotupgrade-operator"
# RBAC allows this group everything, so that only admission policies refuse.
AS_OPERATOR = (f"--as={OPERATOR_USER}", "--as-group=system:masters")
# Such a namespace refuses pods without restricted security, injected ones, too.
RESTRICTED = {"pod-security.kubernetes.io/enforce": "restricted"}
LOG_LINES = "40"


class Namespace:
    def __init__(self, cluster: Cluster, name: str) -> None:
        self.cluster = cluster
        self.name = name
        self.at_end = ExitStack()  # the fixture `namespace` closes it, also after a failure

    def apply(self, *objects: Object) -> None:
        placed = [{**o, "metadata": {**o["metadata"], "namespace": self.name}} for o in objects]
        self.cluster.apply(*placed)

    def create(self, *objects: Object) -> None:
        for each in objects:
            self.cluster.create(self.name, each)

    def put(self, kind: str, name: str, **data: str) -> None:
        """Applies a ConfigMap or a Secret."""
        field = "stringData" if kind == "Secret" else "data"
        self.apply({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, field: data})

    def refusal(self, manifest: Object, *options: str) -> str:
        """Why the API server refuses the manifest, or empty. Changes nothing."""
        return self.refusal_of_text(json.dumps(manifest), "apply", *options)

    def refusal_of_text(self, text: str, verb: str, *options: str) -> str:
        """Why kubectl or the API server refuses the manifests, or empty. Changes nothing."""
        done = self.dry_run(text, verb, *options)
        return done.stderr if done.returncode else ""

    def refusal_for_operator(self, manifest: Object, *options: str) -> str:
        """Why the operator may not create the object. If it may, the object is created."""
        words = ("create", "--namespace", self.name, "-f", "-", f"--as={OPERATOR_USER}", *options)
        try:
            self.cluster.kubectl(*words, stdin=json.dumps(manifest))
        except AssertionError as error:
            return str(error)
        return ""

    def dry_run(self, text: str, verb: str, *options: str) -> subprocess.CompletedProcess[str]:
        command = ["kubectl", "--namespace", self.name, verb, "--dry-run=server", "-f", "-"]
        return subprocess.run(
            [*command, *options], input=text, capture_output=True, text=True, check=False
        )

    def kubectl(self, *arguments: str) -> str:
        return self.cluster.kubectl("--namespace", self.name, *arguments)

    def get(self, kind: str, name: str) -> Object:
        found = self.cluster.get(kind.lower(), self.name, name)
        assert found is not None, f"cannot find {kind} {name}"
        return found

    def pods(self, app: str) -> list[Pod]:
        """The pods that are not terminating, by name."""
        found = [Pod.of(raw) for raw in self.cluster.list("pod", self.name, f"app={app}")]
        return sorted((p for p in found if not p.terminating), key=lambda p: p.name)

    def pod(self, name: str) -> Pod:
        return Pod.of(self.get("pod", name))

    def ready_pod(self, app: str) -> Pod:
        """Waits for one."""
        return self.until(
            f"a pod of {app} is ready", lambda: next((p for p in self.pods(app) if p.ready), None)
        )

    def status(self, name: str) -> HotUpgradeStatus:
        """The status of the HotUpgrade."""
        raw = self.cluster.get("hotupgrade", self.name, name) or {}
        return msgspec.convert(raw.get("status") or {}, HotUpgradeStatus)

    def condition(self, name: str, kind: str) -> Condition | None:
        """None if the operator has not processed the current spec yet."""
        return self.conditions(name).get(kind)

    def conditions(self, name: str) -> dict[str, Condition]:
        """Those for the current spec, by type."""
        raw = self.cluster.get("hotupgrade", self.name, name) or {}
        found = msgspec.convert((raw.get("status") or {}).get("conditions", []), list[Condition])
        generation = raw.get("metadata", {}).get("generation")
        return {each.type: each for each in found if each.observed_generation == generation}

    def until_condition(self, name: str, kind: str, reason: str) -> Condition:
        """Waits until the condition has this reason for the current spec."""

        def reached() -> Condition | None:
            found = self.condition(name, kind)
            return found if found and found.reason == reason else None

        return self.until(f"{kind} of {name} is {reason}", reached)

    def request(self, name: str, verb: str) -> None:
        """Makes a request by annotation, and waits until the operator has handled it."""
        value = f"{verb}/{uuid.uuid4().hex}"
        annotation = {"metadata": {"annotations": {ANNOTATION_REQUEST: value}}}
        patch = ("--type=merge", "--patch", json.dumps(annotation))
        self.kubectl("patch", "hotupgrade", name, *patch)
        self.until(verb, lambda: self.status(name).handled_request == value)

    def events(self, name: str) -> list[tuple[str, str]]:
        """Reason and message of each event of the HotUpgrade."""
        return [
            (event["reason"], event["message"])
            for event in self.cluster.list("event", self.name)
            if event["involvedObject"]["name"] == name
        ]

    def until_event(self, name: str, reason: str = "", part: str = "") -> None:
        """An event may come after the status. part: of its message."""

        def is_there() -> bool:
            return any(reason in ("", its) and part in text for its, text in self.events(name))

        self.until(f"an event of {name}: {reason} {part}", is_there)

    def service_address(self, name: str) -> str:
        return str(self.get("service", name)["spec"]["clusterIP"])

    def until[T](
        self, what: str, check: Callable[[], T | None], seconds: float = WAIT_SECONDS
    ) -> T:
        return until(what, check, seconds, self.diagnostics)

    def diagnostics(self) -> str:
        parts = [
            json.dumps(raw.get("status"), indent=1)
            for raw in self.cluster.list("hotupgrade", self.name)
        ]
        parts.append(self._kubectl_or_error("get", "pods,events", "--output=wide"))
        for raw in self.cluster.list("pod", self.name):
            pod = Pod.of(raw)
            if AGENT_CONTAINER in pod.containers:
                options = (pod.name, "--all-containers", "--prefix", f"--tail={LOG_LINES}")
                parts.append(self._kubectl_or_error("logs", *options))
        parts.append(self._kubectl_or_error(*self._operator_logs()))
        return "\n---\n".join([*parts, self._missed_webhooks()])

    def _missed_webhooks(self) -> str:
        """Only the API server knows why a call did not reach the operator. kind has no such log."""
        log = self.cluster.layout.logs / "kube-apiserver.log"
        lines = log.read_text(errors="replace").splitlines() if log.exists() else []
        return "\n".join([line for line in lines if "failing open" in line][-int(LOG_LINES) :])

    @staticmethod
    def _operator_logs() -> tuple[str, ...]:
        where = ("--namespace", OPERATOR_NAMESPACE, "--selector", OPERATOR_SELECTOR)
        return ("logs", *where, "--prefix", f"--tail={LOG_LINES}")

    def _kubectl_or_error(self, *arguments: str) -> str:
        """Returns the error as text, so that the other diagnostics are shown."""
        try:
            return self.kubectl(*arguments)
        except AssertionError as error:
            return str(error)
