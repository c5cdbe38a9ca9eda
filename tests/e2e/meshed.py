"""The workload `web` and its users, with sidecars."""

from dataclasses import replace

from tests.e2e import manifests
from tests.e2e.cluster import Object
from tests.e2e.followed_image import FOLLOWS
from tests.e2e.load import Load
from tests.e2e.manifests import GO, MOVE, Options
from tests.e2e.namespace import Namespace
from tests.e2e.pod import Pod
from tests.e2e.registry import PULL_SECRET, pull_secret
from tests.e2e.sidecars import DISCOVERY_PORT, Order, Sidecars, has_sidecar, http_service
from tests.functional import launcher_process

OPTIONS = Options(replicas=1, max_concurrent="100%", handoff=MOVE, pull_secrets=(PULL_SECRET,))
TO_ISTIOD = {"ports": [{"port": DISCOVERY_PORT}]}  # a rule for egress


class Meshed:
    """Change `upgrade` and `workload`, and then call `deploy`. The dark probes are the pod's."""

    def __init__(
        self,
        namespace: Namespace,
        sidecars: Sidecars,
        image: str,
        order: Order = Order.AFTER,
        options: Options = OPTIONS,
    ) -> None:
        self.namespace, self._sidecars = namespace, sidecars
        sidecars.inject_into(namespace, order)
        server = replace(GO, image=image)
        self.upgrade = manifests.hot_upgrade("web", server, options, None)
        self.upgrade["spec"]["artifact"] = FOLLOWS
        del self.upgrade["spec"]["health"]
        self.workload = manifests.deployment("web", server, options)
        self.template = self.workload["spec"]["template"]

    def deploy(self, *others: Object) -> list[Pod]:
        namespace = self.namespace
        namespace.apply(pull_secret(), http_service("web"), *others, self.upgrade, self.workload)
        self.client = self._sidecars.client(namespace)
        self.url = f"http://{namespace.service_address('web')}:80/"
        pods = self.until_pods(self.workload["spec"]["replicas"])
        assert all(map(has_sidecar, pods))
        namespace.until_condition("web", "Ready", "Upgraded")
        return pods

    def until_pods(self, count: int) -> list[Pod]:
        def ready() -> list[Pod]:
            pods = [pod for pod in self.namespace.pods("web") if pod.ready and pod.revision]
            return pods if len(pods) == count else []

        return self.namespace.until(f"{count} pods with an agent", ready)

    def load(self) -> Load:
        return Load(self.namespace, "web", rate=20, timeout="90s", client=self.client)

    def answers(self, requests: int = 20, url: str = "") -> Object:
        """The report of these requests of the users; by default, to the workload."""
        options = ("-light", "-requests", str(requests))
        report: Object = launcher_process.Load(
            url or self.url, *options, seconds=100, under=self.client
        ).finish()
        return report

    def until_only(self, version: str) -> None:
        wanted = {version: 20}
        self.namespace.until(f"only {version}", lambda: self.answers()["versions"] == wanted)

    def refuses_strangers(self) -> bool:
        """Whether a client without a sidecar gets no answer."""
        return not launcher_process.Load(self.url, "-requests", "1").finish()["versions"]


def policy(name: str, **spec: object) -> Object:
    """A NetworkPolicy."""
    kind = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy"}
    return {**kind, "metadata": {"name": name}, "spec": {"podSelector": {}, **spec}}


def istio_object(group: str, kind: str, name: str, **spec: object) -> Object:
    version = f"{group}.istio.io/v1"
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}
