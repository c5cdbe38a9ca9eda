"""A client in the network of a pod, which opens a new connection to a Service for each request.

Clients on kept connections can run beside it."""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache

from tests.cluster.images import names
from tests.cluster.layout import host_port
from tests.e2e import manifests
from tests.e2e.cluster import Cluster
from tests.e2e.connection import in_network_of
from tests.e2e.daemon import PREFERRED
from tests.e2e.kept_load import MAX_SECONDS, KeptLoad
from tests.e2e.namespace import Namespace
from tests.functional import launcher_process

CLIENT = "client"  # the name of the pod and of its namespace
# Requests a second. A Service or route that is wrong stays so for longer than the time between two.
RATE = 50
HAND_OVER_RATE = 400  # for tests of the hand-over itself, which takes milliseconds


@dataclass(frozen=True)
class Report:
    """Of the new connections, unless a field says otherwise."""

    requests: int
    failed: int  # on kept connections, too
    errors: Mapping[str, int]  # likewise
    versions: Mapping[str, int]
    kept_versions: Mapping[str, int]
    per_second: float
    p50_ms: float
    p99_ms: float
    max_ms: float

    def __str__(self) -> str:
        return (
            f"{self.requests} requests, {self.failed} failed {dict(self.errors) or ''}, "
            f"{dict(self.versions)}, kept {dict(self.kept_versions)}, "
            f"{self.per_second:.0f}/s, p50 {self.p50_ms:.1f} ms, "
            f"p99 {self.p99_ms:.1f} ms, max {self.max_ms:.0f} ms"
        )


class Load:
    """Runs from its construction until stop(), which returns the report."""

    def __init__(
        self,
        namespace: Namespace,
        service: str,
        rate: int = RATE,
        at_least: int = 0,
        *,
        url: str = "",
        kept: bool = False,
        timeout: str = "10s",
        client: list[str] | None = None,
    ) -> None:
        """url: the default is that of the Service. kept: also use kept connections to each pod.
        They lose no request only with Move, and while no process is killed or rejected.
        client: a command that runs its arguments in the network of another pod."""
        self._name = f"{namespace.name}, {service}"
        url = url or f"http://{host_port(namespace.service_address(service), 80)}/"
        under = client or _as_client(namespace.cluster)

        def answers() -> bool:
            once = launcher_process.Load(url, "-requests", "1", "-timeout", "1s", under=under)
            return not once.finish()["failed"]

        namespace.until(f"{url} answers", answers)  # kube-proxy learns of ready pods later
        options = ["-rate", str(rate), "-at-least", str(at_least), "-timeout", timeout]
        if rate <= RATE and not at_least:  # -light would time out if it fell behind a high rate
            options += ["-light", "-concurrency", "64"]
            under = [*PREFERRED, *under]
        else:
            options += ["-concurrency", "8"]
        self._load = launcher_process.Load(url, *options, seconds=MAX_SECONDS, under=under)
        namespace.at_end.callback(self._load.process.kill)
        self._kept = KeptLoad(namespace, service) if kept else None

    def kept_reached(self, version: str) -> bool:
        return self._kept is not None and version in self._kept.counts.versions

    def stop(self) -> Report:
        raw = self._load.stop()
        kept = self._kept.stop() if self._kept else None
        kept_errors = {f"kept: {name}": n for name, n in kept.errors.items()} if kept else {}
        report = Report(
            requests=raw["requests"],
            failed=raw["failed"] + sum(kept_errors.values()),
            errors=raw["errors"] | kept_errors,
            versions=raw["versions"],
            kept_versions=kept.versions if kept else {},
            per_second=raw["per_s"],
            p50_ms=raw["p50_ms"],
            p99_ms=raw["p99_ms"],
            max_ms=raw["max_ms"],
        )
        print(f"\n{self._name}: {report}")
        return report


@cache
def _as_client(cluster: Cluster) -> list[str]:
    """A command that runs its arguments in the network of the one pod that all loads share."""
    cluster.create_namespace(CLIENT, {})
    namespace = Namespace(cluster, CLIENT)
    namespace.apply(manifests.single_pod(CLIENT, names.PAUSE, [], "Always"))
    return in_network_of(namespace.ready_pod(CLIENT))
