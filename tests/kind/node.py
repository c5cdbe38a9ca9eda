"""The only node of a kind cluster, which is a container of Docker."""

import base64
import json
import subprocess
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

import yaml

from tests.cluster.layout import API_PORT, Layout
from tests.cluster.requirements import CannotStart
from tests.e2e.cluster import Cluster, Object, until

RESTART_SECONDS = 900.0


@dataclass(frozen=True)
class Node:
    container: str

    @classmethod
    def of(cls, cluster: str) -> Node:
        """Raises CannotStart."""
        label = f"--filter=label=io.x-k8s.kind.cluster={cluster}"
        found = docker("ps", label, "--format={{.Names}}").split()
        if len(found) != 1:
            raise CannotStart(f"the kind cluster {cluster} has {len(found)} nodes: must have 1")
        return cls(found[0])

    @property
    def pid(self) -> int:
        return int(docker("inspect", "--format={{.State.Pid}}", self.container))

    @property
    def published_api(self) -> str:
        return docker("port", self.container, str(API_PORT)).split()[0]

    def connect(self, folder: Path, address: str) -> Cluster:
        """Fills a new folder as the tests' own cluster does. address: of the API server."""
        layout = Layout(folder)
        for each in (layout.pki, layout.logs):
            each.mkdir(parents=True)
        config = yaml.safe_load(docker("exec", self.container, "cat", "/etc/kubernetes/admin.conf"))
        cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
        cluster["server"] = f"https://{address}"
        for part in (cluster, user):
            for key in [key for key in part if key.endswith("-data")]:
                file = layout.pki / key.removesuffix("-data")
                file.write_bytes(base64.b64decode(part.pop(key)))
                part[file.name] = str(file)
        layout.kubeconfig("admin").write_text(json.dumps(config))
        layout.ready.touch()
        return Cluster(layout)

    def restart(self, cluster: Cluster, *namespaces: str) -> None:
        """Waits for the pods of Kubernetes and of the namespaces. At first, the API server still
        reports them as ready from before the restart."""
        began = datetime.now(UTC)
        docker("restart", self.container)
        for name in ("kube-system", *namespaces):

            def late(name: str = name) -> list[str]:
                pods = cluster.list("pod", name)
                return [pod["metadata"]["name"] for pod in pods if not _is_back(pod, began)]

            what = f"the pods of {name} are back"
            until(what, lambda: not late(), RESTART_SECONDS, lambda: str(late()))


def _is_back(pod: Object, since: datetime) -> bool:
    status = pod["status"]
    containers = status.get("containerStatuses", [])
    starts = [each["state"].get("running", {}).get("startedAt") for each in containers]
    conditions = {each["type"]: each["status"] for each in status.get("conditions", [])}
    is_new = all(each and datetime.fromisoformat(each) > since for each in starts)
    return is_new and conditions.get("Ready") == "True"


def docker(*arguments: str) -> str:
    return subprocess.check_output(["docker", *arguments], text=True, timeout=RESTART_SECONDS)
