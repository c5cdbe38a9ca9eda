"""A workload behind the gateway, with traffic routing by Istio or the Gateway API."""

import urllib.error
import urllib.request
from abc import ABC, abstractmethod
from typing import ClassVar

from tests.e2e.cluster import Object
from tests.e2e.load import Load
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import Namespace
from tests.e2e.steps import share_at, until_step
from tests.e2e.workload import Workload


class Routed(ABC):
    routing: ClassVar[Object]  # spec.trafficRouting
    wrong_routing: ClassVar[Object]  # names a missing rule
    expected_message: ClassVar[tuple[str, ...]]  # parts of the message about wrong_routing

    def __init__(self, namespace: Namespace, url: str, objects: list[Object], *steps: Object):
        """url: of the route on the gateway. objects: the route, and its Services or subsets."""
        self.namespace = namespace
        self.url = url
        self._options = Options(replicas=2, max_concurrent="100%", steps=steps)
        self.workload = Workload(namespace, "web", GO, self._options)
        namespace.apply(*objects)
        namespace.until("the gateway answers", lambda: self.answer() == "v1")

    @abstractmethod
    def weights(self) -> list[int]:
        """The weights of stable and canary."""

    @abstractmethod
    def is_restored(self) -> bool:
        """Whether weights and selectors are the original ones, without annotations of ours."""

    @abstractmethod
    def change_as_user(self) -> None:
        """Changes other parts of the route during an upgrade."""

    @abstractmethod
    def has_users_change(self) -> bool:
        """Whether that change is still there."""

    def hot_upgrade(self, artifact: Object | None, routing: Object | None = None) -> Object:
        made = self.workload.hot_upgrade(artifact)
        return {**made, "spec": {**made["spec"], "trafficRouting": routing or self.routing}}

    def answer(self) -> str:
        """The version that responds, or the error."""
        try:
            with urllib.request.urlopen(self.url, timeout=10) as answer:
                return str(answer.read().decode().partition("\n")[0])
        except (urllib.error.URLError, OSError) as error:
            return str(error)

    def share(self) -> float:
        """The new version's share of responses through the gateway, in percent."""
        return share_at(self.url)

    def load(self) -> Load:
        return Load(self.namespace, "web", url=self.url)

    def until_share(self, index: int, percent: int) -> None:
        until_step(self.namespace, index, percent)
        assert self.weights() == [100 - percent, percent]
