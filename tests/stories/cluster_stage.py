"""The stage of stories on a real Kubernetes."""

import itertools
import json
import subprocess
import time
from collections.abc import Collection
from dataclasses import dataclass, field

from tests.cluster.node import SHORT_BACK_OFF
from tests.e2e import neighbours
from tests.e2e.cluster import WAIT_SECONDS, Cluster, Object
from tests.e2e.ledger import MIGRATION, NAME, Ledger, LedgerImages
from tests.e2e.namespace import RESTRICTED, Namespace
from tests.e2e.node import processes_in, processes_of
from tests.e2e.pipeline import Pipeline
from tests.e2e.resource_metrics import Usages
from tests.stories import accidents
from tests.stories.story import Flaw, Kind, Shape

NUMBERS = itertools.count(1)


@dataclass(frozen=True)
class ClusterStage:
    """See Stage. usage: what autoscalers are told."""

    cluster: Cluster
    images: LedgerImages
    patience: float = WAIT_SECONDS
    kubelet_kills: list[float] = field(default_factory=list)
    usage: Usages = field(default_factory=dict)

    def now(self) -> float:
        return time.time()

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def image(self, shape: Shape, version: int, flaw: Flaw) -> str:
        return self.images.get(version, flaw, shape.traits)

    def pods_of(self, shape: Shape) -> int:
        return len(self.cluster.list("node", "")) if shape.kind is Kind.DAEMON_SET else shape.pods

    def new_site(self, shape: Shape) -> ClusterSite:
        return ClusterSite(new_namespace(self.cluster), shape)

    def kill_kubelet(self) -> None:
        self.cluster.layout.back_off.write_text(f"{SHORT_BACK_OFF}\n")

    def kill_operator(self) -> None:
        accidents.kill_operator(self.cluster)


class ClusterSite(Ledger):
    """See Site."""

    def __init__(self, namespace: Namespace, shape: Shape) -> None:
        super().__init__(namespace, shape)
        self.name, self._cluster = namespace.name, namespace.cluster

    def create(self, *objects: Object) -> None:
        self.namespace.create(*objects)

    def list(self, kind: str) -> list[Object]:
        return self._cluster.list(kind, self.name, f"app={NAME}" if kind == "pod" else "")

    def patch(self, kind: str, change: Object) -> None:
        if kind == "hotupgrade":  # a custom resource takes no strategic merge patch
            self.namespace.kubectl(
                "patch", kind, NAME, "--type=merge", "--patch", json.dumps(change)
            )
        else:
            self._cluster.patch(kind, self.name, NAME, change)

    def delete_hot_upgrade(self) -> None:
        self._cluster.delete_all("hotupgrade", self.name)

    def evict(self, pod: str) -> None:
        self._cluster.evict(self.name, pod)

    def add_quota(self, pods: int) -> None:
        neighbours.quota(self.namespace, {"pods": str(pods), "requests.memory": "8Gi"})

    def add_webhooks(self) -> None:
        neighbours.monitoring(self.namespace)
        neighbours.image_verification(self.namespace)

    def copy_volumes(self, source: ClusterSite) -> None:
        self.provide_volumes(len(source.volumes))
        self.acknowledged += source.acknowledged
        for old, new in zip(source.volumes, self.volumes, strict=True):
            subprocess.run(["cp", "--archive", f"{old}/.", new], check=True)

    def kill(self, pod: Object, containers: Collection[str]) -> set[str]:
        uid = pod["metadata"]["uid"]
        if MIGRATION in containers:  # also one that runs again, in a container of another name
            accidents.kill(processes_of(uid, MIGRATION))
            return set()
        ids = {each for name in containers for each in accidents.container_ids(uid, name)}
        return ids if accidents.kill([p for each in ids for p in processes_in(each)]) else set()

    def lose_sandbox(self, pod: Object, *, with_memory: bool) -> None:
        accidents.lose_sandbox(self._cluster, pod, with_memory)

    def is_written(self) -> bool:
        return bool(self.acknowledged)

    def wait(self, seconds: float, *, enabled: bool) -> tuple[int, str]:
        done = Pipeline(self.namespace, self.shape.kind, NAME).wait(seconds, enabled=enabled)
        return done.returncode, (done.stderr or done.stdout.strip().rpartition("\n")[2]).strip()

    def diagnostics(self) -> str:
        return self.namespace.diagnostics()

    def close(self) -> None:
        self.namespace.at_end.close()


def new_namespace(cluster: Cluster) -> Namespace:
    """Closing its `at_end` deletes it."""
    namespace = Namespace(cluster, f"story-{next(NUMBERS)}")
    cluster.create_namespace(namespace.name, RESTRICTED)
    namespace.at_end.callback(cluster.delete_namespace, namespace.name)
    return namespace
