"""Restarts the kubelet with another back-off. Containers run on."""

from datetime import UTC, datetime, timedelta

from tests.cluster.api import Api
from tests.cluster.layout import NODE
from tests.e2e.namespace import Namespace

# A new kubelet reports containers as unready that started less than 10 s before it
# (kubeletRestartGracePeriod). Without a ready operator, new pods would get no launcher.
STAYS_READY = timedelta(seconds=11)


def set_back_off(operator: Namespace, longest: str) -> None:
    """longest: as the kubelet prints it."""
    layout = operator.cluster.layout
    if not layout.back_off.exists():
        return  # the kubelet of kind always has the default
    api = Api(layout.kubeconfig("admin"))

    def is_old_enough() -> bool:
        pods = operator.cluster.list("pod", operator.name)
        states = [c["state"] for pod in pods for c in pod["status"].get("containerStatuses", [])]
        starts = [
            datetime.fromisoformat(s["running"]["startedAt"]) for s in states if "running" in s
        ]
        return all(datetime.now(UTC) - start > STAYS_READY for start in starts)

    def applies() -> bool:
        config = api.get(f"/api/v1/nodes/{NODE}/proxy/configz")["kubeletconfig"]
        return bool(config["crashLoopBackOff"]["maxContainerRestartPeriod"] == longest)

    operator.until("the operators would stay ready", is_old_enough)
    layout.back_off.write_text(f"{longest}\n")
    operator.until(f"the kubelet's back-off is up to {longest}", applies)
