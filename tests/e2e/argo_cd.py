"""Argo CD's real controller and repo server beside the cluster, set up as docs/gitops.md says."""

import os
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

import yaml

from tests.cluster import conda
from tests.e2e.cluster import Cluster, Object
from tests.e2e.daemon import running
from tests.e2e.manifests import schemaless_crd
from tests.e2e.namespace import Namespace

HOME, API = "argocd", "argoproj.io/v1alpha1"
SHIPPED = Path(__file__).resolve().parents[2] / "deploy/argocd"
REDIS, REPO_SERVER, METRICS = 6379, 8081, 8082  # ports


@contextmanager
def argo_cd(cluster: Cluster, folder: Path) -> Iterator[Namespace]:
    cluster.create_namespace(HOME, {})
    home = Namespace(cluster, HOME)
    _configure(home)
    variables = {
        "HOME": folder,
        "TMPDIR": folder,
        "ARGOCD_PLUGINSOCKFILEPATH": folder,
        "ARGOCD_ASK_PASS_SOCK": "/run/argocd.sock",
        "ARGOCD_GPG_ENABLED": "false",
        "ARGOCD_FAKE_IN_CLUSTER": "true",  # its own cluster is that of KUBECONFIG
    }

    def part(name: str, *options: str) -> list[str]:
        """One program has all parts."""
        settings = [f"{key}={value}" for key, value in variables.items()]
        program = [str(conda.programs("argocd-cli") / "argocd"), f"--redis=127.0.0.1:{REDIS}"]
        return ["env", *settings, f"ARGOCD_BINARY_NAME=argocd-{name}", *program, *options]

    redis = str(conda.programs("redis-server") / "redis-server")
    repos = (f"--repo-server=127.0.0.1:{REPO_SERVER}", "--repo-server-plaintext")
    servers = {
        REDIS: [redis, "--bind", "127.0.0.1", "--save", "", "--dir", str(folder)],
        REPO_SERVER: part("repo-server", "--address=127.0.0.1", "--disable-tls"),
        METRICS: part("application-controller", f"--namespace={HOME}", *repos),
    }
    with ExitStack() as stack:
        for port, command in servers.items():
            log = cluster.layout.logs / f"argocd-{port}.log"
            stack.enter_context(running(command, log, partial(_listens, port)))
        yield home


def in_wave(wave: int, manifest: Object) -> Object:
    annotations = {"argocd.argoproj.io/sync-wave": str(wave)}
    return {**manifest, "metadata": {**manifest["metadata"], "annotations": annotations}}


class Application:
    """Syncs a git repository into the test's namespace, automatically and with self-heal."""

    def __init__(self, home: Namespace, namespace: Namespace, folder: Path) -> None:
        self._home, self._namespace, self._folder = home, namespace, folder
        self._git("init", "--initial-branch=main")
        self._spec = {
            "project": "default",
            "source": {"repoURL": folder.as_uri(), "path": ".", "targetRevision": "main"},
            "destination": {"name": "in-cluster", "namespace": namespace.name},
            "syncPolicy": {"automated": {"prune": True, "selfHeal": True}},
        }
        namespace.at_end.callback(home.kubectl, "delete", "application", namespace.name)

    def commit(self, *manifests: Object) -> None:
        (self._folder / "app.yaml").write_text(yaml.safe_dump_all(manifests))
        self._git("add", "app.yaml")
        self._git("commit", "--message=Release")
        self._announce()

    def revert(self) -> None:
        self._git("revert", "--no-edit", "HEAD")
        self._announce()

    def until_synced(self, health: str) -> None:
        """Until the sync of the last commit has ended, and the application has this health."""
        head = self._git("rev-parse", "HEAD")

        def is_reached() -> bool:
            status = self._status()
            last, sync = status.get("operationState", {}), status.get("sync", {})
            found = (
                last.get("syncResult", {}).get("revision"),
                last.get("phase"),
                sync.get("status"),
            )
            return found == (head, "Succeeded", "Synced") and status["health"]["status"] == health

        try:
            self._namespace.until(f"the application is Synced and {health}", is_reached)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{yaml.safe_dump(self._status())}") from None

    def _announce(self) -> None:
        """As the webhook of a git host does."""
        name = self._namespace.name
        self._home.apply(_object(API, "Application", name, spec=self._spec))
        head, refresh = self._git("rev-parse", "HEAD"), "argocd.argoproj.io/refresh"

        def is_seen() -> bool:
            found = self._home.get("application", name)
            if found.get("status", {}).get("sync", {}).get("revision") == head:
                return True
            if refresh not in found["metadata"]["annotations"]:  # the controller removes it
                self._home.kubectl("annotate", "application", name, f"{refresh}=normal")
            return False

        self._namespace.until("Argo CD sees the commit", is_seen)

    def _status(self) -> Object:
        return self._home.get("application", self._namespace.name).get("status", {})

    def _git(self, *arguments: str) -> str:
        author = ("-c", "user.name=dev", "-c", "user.email=dev@example.com")
        command = ["git", "-C", str(self._folder), *author, *arguments]
        alone = {**os.environ, "GIT_CONFIG_GLOBAL": os.devnull}
        return subprocess.check_output(command, text=True, env=alone).strip()


def _configure(home: Namespace) -> None:
    kinds = ("Application", "AppProject")  # the package has only the program
    home.cluster.apply(*(schemaless_crd(API, each, f"{each.lower()}s") for each in kinds))
    home.cluster.await_crds()
    anywhere = {"sourceRepos": ["*"], "destinations": [{"server": "*", "namespace": "*"}]}
    home.apply(
        _object("v1", "ConfigMap", "argocd-cm"),
        _object("v1", "Secret", "argocd-secret", stringData={"server.secretkey": "unused"}),
        _object(API, "AppProject", "default", spec=anywhere),
    )
    for file in sorted(SHIPPED.iterdir()):
        home.kubectl("patch", "configmap", "argocd-cm", "--type=merge", f"--patch-file={file}")


def _object(version: str, kind: str, name: str, **rest: object) -> Object:
    metadata = {"name": name, "labels": {"app.kubernetes.io/part-of": "argocd"}}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **rest}


def _listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
