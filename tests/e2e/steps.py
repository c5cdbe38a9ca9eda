"""The steps of an upgrade, and the share of requests that the new version gets."""

from tests.e2e.cluster import Object
from tests.e2e.daemon import PREFERRED
from tests.e2e.namespace import Namespace
from tests.functional import launcher_process

SAMPLES = 1000  # requests to one pod, to measure its share
DEVIATIONS = 5
PAUSE: Object = {"pause": {}}


def weight(value: int) -> Object:
    return {"setWeight": value}


def until_step(namespace: Namespace, index: int, percent: int) -> None:
    def reached() -> bool:
        status = namespace.status("web")
        return status.current_step_index == index and status.weights.update == percent

    namespace.until(f"step {index} at {percent} %", reached)


def share_at(url: str) -> float:
    """The new version's share of the responses, in percent. No request may fail."""
    options = ("-light", "-requests", str(SAMPLES))
    report = launcher_process.Load(url, *options, seconds=100, under=PREFERRED).finish()
    old, new = (int(report["versions"].get(version, 0)) for version in ("v1", "v2"))
    assert old + new == SAMPLES, report["errors"]
    return 100 * new / SAMPLES


def near(share: float, percent: int) -> bool:
    deviation = (percent * (100 - percent) / SAMPLES) ** 0.5
    return bool(abs(share - percent) <= DEVIATIONS * deviation)
