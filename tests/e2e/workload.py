"""A Deployment with its Service and its HotUpgrade."""

import urllib.request

from hotupgrade_api.resource_status import Condition
from tests.cluster.layout import host_port
from tests.e2e import manifests
from tests.e2e.cluster import Object
from tests.e2e.manifests import PORT, Options, Server
from tests.e2e.namespace import Namespace
from tests.e2e.pod import Pod

UPGRADE_SECONDS = 240.0


class Workload:
    """The constructor applies the objects and waits until the pods are ready."""

    def __init__(
        self, namespace: Namespace, name: str, server: Server, options: Options | None = None
    ) -> None:
        self.namespace = namespace
        self.name = name
        self.server = server
        self.options = options or Options()
        if self.options.runtime_class:
            namespace.cluster.apply(manifests.runtime_class(self.options.runtime_class))
        if server.config_map:
            namespace.apply(manifests.nginx_config())
        namespace.apply(
            self.hot_upgrade(None),
            manifests.service(name),
            manifests.deployment(name, server, self.options),
        )
        self.until_pods_are_ready(self.options.replicas)
        self.until_ready("Upgraded")

    def hot_upgrade(self, artifact: Object | None, **strategy: object) -> Object:
        """strategy: fields of spec.strategy to change."""
        wanted = manifests.hot_upgrade(self.name, self.server, self.options, artifact)
        wanted["spec"]["strategy"].update(strategy)
        return wanted

    def pods(self) -> list[Pod]:
        return self.namespace.pods(self.name)

    def upgrade(self, artifact: Object | None) -> None:
        """Applies the artifact and waits until every pod runs it."""
        self.namespace.apply(self.hot_upgrade(artifact))
        self.until_ready("Upgraded")

    def until_pods_are_ready(self, count: int) -> list[Pod]:
        """Waits for the operator's revision labels, too: agents start after their pod is ready, and
        the HotUpgrade does not wait for them."""

        def ready() -> list[Pod]:
            pods = self.pods()
            return pods if len(pods) == count and all(p.ready and p.revision for p in pods) else []

        return self.namespace.until(f"{count} ready pods of {self.name}", ready, UPGRADE_SECONDS)

    def until_ready(self, reason: str) -> Condition:
        """Waits until reconciling has ended with this reason of Ready for the current spec."""

        def settled() -> Condition | None:
            conditions = self.namespace.conditions(self.name)
            found, moving = conditions.get("Ready"), conditions.get("Reconciling")
            done = moving is not None and moving.status == "False"
            return found if done and found and found.reason == reason else None

        return self.namespace.until(f"{self.name} is {reason}", settled, UPGRADE_SECONDS)


def response(pod: Pod, path: str = "/") -> str:
    """The first line of a response of the pod, not through the Service."""
    url = f"http://{host_port(pod.address, PORT)}{path}"
    with urllib.request.urlopen(url, timeout=10) as answer:
        return str(answer.read().decode().partition("\n")[0])
