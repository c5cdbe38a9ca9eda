"""The API server, as the benchmark uses it: as a user, and in place of controllers and kubelets."""

from collections import Counter
from pathlib import Path
from typing import Protocol

from bench.fleet.workloads import Object


class Api(Protocol):
    """All objects are in the fleet's namespace. kubeconfig: the operator's."""

    kubeconfig: Path

    async def list(self, plural: str) -> list[Object]: ...

    async def get(self, plural: str, name: str) -> Object: ...

    async def create(self, plural: str, manifest: Object) -> Object: ...

    async def patch(self, plural: str, name: str, patch: Object) -> None:
        """A merge patch. If it has a status, it changes only that."""

    async def agent_token(self, pod: Object) -> str:
        """A token of the pod's ServiceAccount, for its agent."""

    async def ca_bundle(self) -> str:
        """The operator's CA, as PEM."""

    async def lease_age(self) -> float:
        """Seconds since the operator renewed its Lease."""

    def requests(self) -> Counter[str]:
        """Those of the operator so far, such as `PATCH pods` and `watch pods`."""
