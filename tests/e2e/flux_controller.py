"""Flux's real kustomize-controller beside the cluster. A file server stands in for its
source-controller, which only packs each commit and names the archive in a status."""

import hashlib
import io
import json
import tarfile
import threading
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler
from pathlib import Path
from socketserver import TCPServer

import yaml

from tests.cluster import flux
from tests.e2e.cluster import Cluster, Object
from tests.e2e.daemon import running
from tests.e2e.http_endpoint import LOOPBACK
from tests.e2e.manifests import schemaless_crd
from tests.e2e.namespace import Namespace

API, SOURCE_API = "kustomize.toolkit.fluxcd.io/v1", "source.toolkit.fluxcd.io/v1"
SOURCES = {
    "GitRepository": "gitrepositories",
    "OCIRepository": "ocirepositories",
    "Bucket": "buckets",
}
HEALTH = f"{LOOPBACK}:8083"
NAME = "shop"


@contextmanager
def flux_controller(cluster: Cluster, folder: Path) -> Iterator[str]:
    """Yields the URL of the folder."""
    built = flux.build()
    cluster.kubectl("create", "-f", str(built / "crds"))
    cluster.apply(*(schemaless_crd(SOURCE_API, kind, plural) for kind, plural in SOURCES.items()))
    cluster.await_crds()
    command = ["env", f"TMPDIR={folder}", str(built / "kustomize-controller")]
    command += [f"--health-addr={HEALTH}", "--metrics-addr=0"]
    command += ["--feature-gates=CancelHealthCheckOnNewRevision=true"]  # as docs/gitops.md says
    with TCPServer((LOOPBACK, 0), partial(SimpleHTTPRequestHandler, directory=folder)) as files:
        threading.Thread(target=files.serve_forever, daemon=True).start()
        try:
            with running(command, cluster.layout.logs / "flux.log", f"http://{HEALTH}/readyz"):
                yield f"http://{LOOPBACK}:{files.server_address[1]}"
        finally:
            files.shutdown()


class Kustomization:
    """Applies each commit to the test's namespace, and waits for all objects."""

    def __init__(self, namespace: Namespace, folder: Path, url: str) -> None:
        self._namespace, self._folder, self._url, self._revision = namespace, folder, url, ""
        namespace.at_end.callback(namespace.kubectl, "delete", "kustomization", NAME)

    def commit(self, *manifests: Object, timeout: str = "10m") -> None:
        """timeout: for the health checks."""
        self._revision = uuid.uuid4().hex
        text, path = yaml.safe_dump_all(manifests).encode(), f"{self._revision}.tar.gz"
        with tarfile.open(self._folder / path, "w:gz") as archive:
            member = tarfile.TarInfo("app.yaml")
            member.size = len(text)
            archive.addfile(member, io.BytesIO(text))
        digest = hashlib.sha256((self._folder / path).read_bytes()).hexdigest()
        artifact = {"url": f"{self._url}/{path}", "revision": self._revision}
        status = {"artifact": artifact | {"digest": f"sha256:{digest}"}}
        spec = {
            "sourceRef": {"kind": "GitRepository", "name": NAME},
            "targetNamespace": self._namespace.name,
            "prune": False,
            "wait": True,
            "interval": "1h",
            "timeout": timeout,
            "retryInterval": "5s",
        }
        source = _object(SOURCE_API, "GitRepository", spec={}, status=status)
        self._namespace.apply(_object(API, "Kustomization", spec=spec), source)

    def reconcile(self) -> None:
        """As at the end of the interval: it applies the same commit, and so undoes any drift."""
        before, request = self._applies(), f"reconcile.fluxcd.io/requestedAt={uuid.uuid4().hex}"
        self._namespace.kubectl("annotate", "--overwrite", "kustomization", NAME, request)
        self._namespace.until("Flux applies the commit again", lambda: self._applies() > before)

    def changes(self) -> list[str]:
        """The lines of its log that say of an object that it was changed."""
        return [line for line in self._log() if '"configured"' in line]

    def until_ready(self) -> None:
        self._until("Ready", "ReconciliationSucceeded")

    def until_failed(self) -> str:
        """Returns the message."""
        return self._until("Ready", "HealthCheckFailed")

    def until_waits(self) -> None:
        self._until("Healthy", "Progressing")

    def _until(self, kind: str, reason: str) -> str:
        """Returns the message, once the condition has this reason for the last commit."""

        def message() -> str | None:
            text = self._namespace.kubectl("get", "kustomization", NAME, "--output=json")
            status = json.loads(text).get("status", {})
            found = {(e["type"], e["reason"]): e["message"] for e in status.get("conditions", [])}
            is_current = status.get("lastAttemptedRevision") == self._revision
            return found.get((kind, reason)) if is_current else None

        try:
            return self._namespace.until(f"{kind} of the Kustomization is {reason}", message)
        except AssertionError as error:
            raise AssertionError("\n".join([str(error), *self._log()[-10:]])) from None

    def _applies(self) -> int:
        return sum("server-side apply completed" in line for line in self._log())

    def _log(self) -> list[str]:
        lines = (self._namespace.cluster.layout.logs / "flux.log").read_text().splitlines()
        return [line for line in lines if f'"{self._namespace.name}"' in line]


def _object(version: str, kind: str, **rest: object) -> Object:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": NAME}, **rest}
