"""The cluster's API for tests: writes and reads objects, and waits with a timeout."""

import subprocess
import time
from collections.abc import Callable, Mapping
from typing import Any

import yaml

from tests.cluster.api import Api, ApiUnreachable
from tests.cluster.layout import Layout

Object = dict[str, Any]

WAIT_SECONDS = 180.0  # only a test that fails waits so long
TIMEOUT = f"--timeout={WAIT_SECONDS:g}s"  # for kubectl and Helm
POLL_SECONDS, SLOWEST_POLL_SECONDS = 0.2, 0.5  # at first, and after some seconds
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
MONITORING = "/apis/monitoring.coreos.com/v1"
PATHS = {  # kind, in lower case -> its API path and plural
    "node": ("/api/v1", "nodes"),
    "pod": ("/api/v1", "pods"),
    "service": ("/api/v1", "services"),
    "serviceaccount": ("/api/v1", "serviceaccounts"),
    "configmap": ("/api/v1", "configmaps"),
    "secret": ("/api/v1", "secrets"),
    "event": ("/api/v1", "events"),
    "persistentvolume": ("/api/v1", "persistentvolumes"),
    "persistentvolumeclaim": ("/api/v1", "persistentvolumeclaims"),
    "controllerrevision": ("/apis/apps/v1", "controllerrevisions"),
    "deployment": ("/apis/apps/v1", "deployments"),
    "statefulset": ("/apis/apps/v1", "statefulsets"),
    "daemonset": ("/apis/apps/v1", "daemonsets"),
    "replicaset": ("/apis/apps/v1", "replicasets"),
    "networkpolicy": ("/apis/networking.k8s.io/v1", "networkpolicies"),
    "horizontalpodautoscaler": ("/apis/autoscaling/v2", "horizontalpodautoscalers"),
    "scaledobject": ("/apis/keda.sh/v1alpha1", "scaledobjects"),
    "virtualservice": ("/apis/networking.istio.io/v1", "virtualservices"),
    "destinationrule": ("/apis/networking.istio.io/v1", "destinationrules"),
    "httproute": ("/apis/gateway.networking.k8s.io/v1", "httproutes"),
    "resourcequota": ("/api/v1", "resourcequotas"),
    "mutatingwebhookconfiguration": (ADMISSION, "mutatingwebhookconfigurations"),
    "validatingadmissionpolicy": (ADMISSION, "validatingadmissionpolicies"),
    "validatingadmissionpolicybinding": (ADMISSION, "validatingadmissionpolicybindings"),
    "crd": ("/apis/apiextensions.k8s.io/v1", "customresourcedefinitions"),
    "lease": ("/apis/coordination.k8s.io/v1", "leases"),
    "podmonitor": (MONITORING, "podmonitors"),
    "servicemonitor": (MONITORING, "servicemonitors"),
    "prometheusrule": (MONITORING, "prometheusrules"),
    "application": ("/apis/argoproj.io/v1alpha1", "applications"),
    "hotupgrade": ("/apis/hotupgrade.io/v1alpha1", "hotupgrades"),
}


class Cluster:
    """Writes with kubectl, as users do. Reads, and what only prepares a test, use the API."""

    def __init__(self, layout: Layout) -> None:
        self.layout = layout
        self._api = Api(layout.kubeconfig("admin"))

    def kubectl(self, *arguments: str, stdin: str = "") -> str:
        done = subprocess.run(
            ["kubectl", *arguments], input=stdin, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, f"kubectl {' '.join(arguments)} failed: {done.stderr}"
        return done.stdout

    def apply(self, *objects: Object) -> str:
        # Without the option, kubectl takes twice the time to read schemas that it has built in.
        options = ("--openapi-patch=false", "-f", "-")
        return self.kubectl("apply", *options, stdin=yaml.safe_dump_all(objects))

    def create_namespace(self, name: str, labels: Mapping[str, str]) -> None:
        """Waits for its service account, without which the API server refuses pods."""
        self._api.create("/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
        until("a service account", lambda: self.get("serviceaccount", name, "default"))

    def await_crds(self) -> None:
        """Waits until all are established. `kubectl wait` fails if one has no conditions yet."""

        def is_established(crd: Object) -> bool:
            conditions = crd["status"].get("conditions") or []
            return any(c["type"] == "Established" and c["status"] == "True" for c in conditions)

        until("established CRDs", lambda: all(map(is_established, self.list("crd", ""))))

    def delete_namespace(self, name: str) -> None:
        """Does not wait until it is gone."""
        self._api.delete(f"/api/v1/namespaces/{name}")

    def refusal(self, namespace: str, manifest: Object, kind: str = "hotupgrade") -> str:
        """Why the API server refuses this as a new object, or empty. Changes nothing."""
        return self._api.refusal(_path(kind, namespace), manifest)

    def create(self, namespace: str, manifest: Object) -> None:
        """As `kubectl create`. namespace: empty for a kind that has none."""
        self._api.create(_path(manifest["kind"].lower(), namespace), manifest)

    def evict(self, namespace: str, pod: str) -> None:
        """As a drain does. The pod may be gone already."""
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        try:
            self._api.create(f"{_path('pod', namespace)}/{pod}/eviction", eviction)
        except ApiUnreachable as error:
            if "/eviction: 404 " not in str(error):
                raise

    def patch(self, kind: str, namespace: str, name: str, change: Object) -> None:
        """As `kubectl patch`, without the time that kubectl takes to start."""
        self._api.patch(f"{_path(kind, namespace)}/{name}", change, is_custom=kind == "hotupgrade")

    def delete(self, kind: str, namespace: str, name: str) -> None:
        """Does not wait until it is gone."""
        self._api.delete(f"{_path(kind, namespace)}/{name}")

    def delete_all(self, kind: str, namespace: str) -> None:
        """Does not wait until they are gone."""
        self._api.delete(_path(kind, namespace))

    def get(self, kind: str, namespace: str, name: str) -> Object | None:
        """None if it does not exist."""
        found: Object | None = self._api.get(f"{_path(kind, namespace)}/{name}")
        return found

    def list_all_namespaces(self, kind: str) -> list[Object]:
        """The objects of all namespaces."""
        path, plural = PATHS[kind]
        found = self._api.get(f"{path}/{plural}") or {}
        return list(found.get("items", []))

    def list(self, kind: str, namespace: str, selector: str = "") -> list[Object]:
        query = f"?labelSelector={selector}" if selector else ""
        found = self._api.get(_path(kind, namespace) + query) or {}
        return list(found.get("items", []))


def _path(kind: str, namespace: str) -> str:
    path, plural = PATHS[kind]
    return f"{path}/namespaces/{namespace}/{plural}" if namespace else f"{path}/{plural}"


def until[T](
    what: str,
    check: Callable[[], T | None],
    seconds: float = WAIT_SECONDS,
    explain: Callable[[], str] = str,
) -> T:
    """Returns the first true value of check(). A timeout fails with `what` and explain()."""
    began = time.monotonic()
    while True:
        try:
            found = check()
        except ApiUnreachable:
            found = None
        if found:
            return found
        waited = time.monotonic() - began
        if waited > seconds:
            raise AssertionError(f"timed out after {seconds:g} s: {what}\n{explain()}")
        time.sleep(min(POLL_SECONDS + waited / 10, SLOWEST_POLL_SECONDS))
