"""What a player needs of a cluster. cluster_stage.py has the real one, tests/simulation a model."""

from collections.abc import Collection
from typing import NamedTuple, Protocol

from tests.e2e.cluster import Object
from tests.stories.judge import Answers, Data, Entry
from tests.stories.story import Event, Flaw, Shape


class Site(Protocol):
    """A namespace with the ledger's Service and volumes. A request that fails raises AssertionError
    or ApiUnreachable. kind: in lower case."""

    name: str

    def create(self, *objects: Object) -> None: ...

    def list(self, kind: str) -> list[Object]:
        """Of pods, only those of the ledger."""

    def patch(self, kind: str, change: Object) -> None:
        """Of the one that has the ledger's name, as `kubectl patch` does."""

    def delete_hot_upgrade(self) -> None: ...

    def evict(self, pod: str) -> None: ...

    def add_quota(self, pods: int) -> None: ...

    def add_webhooks(self) -> None: ...

    def provide_volumes(self, count: int) -> None: ...

    def copy_volumes(self, source: Site) -> None: ...

    def kill(self, pod: Object, containers: Collection[str]) -> set[str]:
        """All their processes. Returns the IDs of the containers that had some."""

    def lose_sandbox(self, pod: Object, *, with_memory: bool) -> None:
        """with_memory: volumes in memory lose their files, as at a reboot of the node."""

    def answers(self) -> Answers: ...

    def history(self) -> Collection[Entry]: ...

    def data(self) -> Data: ...

    def is_written(self) -> bool:
        """Whether the client has had a write acknowledged."""

    def wait(self, seconds: float, *, enabled: bool) -> tuple[int, str]:
        """The exit status and last line of `status --wait`, or else of `kubectl rollout status`."""

    def diagnostics(self) -> str: ...

    def close(self) -> None:
        """Deletes it."""


class File(NamedTuple):
    url: str
    sha256: str


class Source(Protocol):
    """The server that has each version's program. Only the simulation has one."""

    def publish(self, version: int, flaw: Flaw) -> File:
        """The URL stays the same until the files move or change."""

    def fail(self, event: Event) -> None: ...

    def recover(self) -> None:
        """It answers again. Earlier URLs stay wrong."""


class Stage(Protocol):
    """patience: the seconds in which a release must arrive. kubelet_kills: when any story has
    killed the kubelet, which all of them share."""

    patience: float
    kubelet_kills: list[float]
    source: Source

    def now(self) -> float:
        """In Unix seconds."""

    def sleep(self, seconds: float) -> None: ...

    def image(self, shape: Shape, version: int, flaw: Flaw) -> str: ...

    def renamed(self, image: str, event: Event) -> str:
        """Another name for an image with the same program. Only the simulation has one."""

    def pods_of(self, shape: Shape) -> int:
        """A DaemonSet has one for each node."""

    def new_site(self, shape: Shape) -> Site: ...

    def kill_kubelet(self) -> None: ...

    def kill_operator(self) -> None:
        """All replicas, so that no webhook answers until one has started again."""
