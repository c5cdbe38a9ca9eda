"""What the operator writes to hold an autoscaler, and what its token cannot do in other hands."""

import pytest

from hotupgrade_api.resource import LABEL_HELD
from hotupgrade_demo.object_store import merge
from hotupgrade_operator.features.autoscalers.scaled_object import PAUSED
from tests.admission import Policy
from tests.contract.rendered_chart import policy, refusals
from tests.worlds.autoscaled_world import decoded, horizontal, patched, scaled
from tools.chart import Object

pytestmark = pytest.mark.needs("Helm")
MIN = {"scaleUp": {"selectPolicy": "Min"}}
OBJECTS = {
    "without behavior": horizontal(),
    "with a behavior": horizontal(behavior=MIN),
    "with labels": horizontal(labels={"team": "a"}, annotations={"note": "b"}),
    "of KEDA": scaled(),
}


@pytest.fixture(scope="module")
def policies() -> dict[str, Policy]:
    return {
        "HorizontalPodAutoscaler": policy("-horizontal-pod-autoscalers"),
        "ScaledObject": policy("-scaled-objects"),
    }


@pytest.mark.parametrize("what", OBJECTS)
def test_the_operator_may_hold_and_restore_it(what: str, policies: dict[str, Policy]) -> None:
    before = OBJECTS[what]
    confined = policies[before["kind"]]
    held = patched(before, decoded(before).hold("web"))
    assert refusals(confined, held, before) == []
    assert refusals(confined, patched(held, decoded(held).release()), held) == []


POLICIES, HOLDS = "only selectPolicy", "only what holds it"
REFUSED: dict[str, tuple[Object, Object, str]] = {
    "more pods": (horizontal(labels={LABEL_HELD: "web"}), {"spec": {"maxReplicas": 99}}, POLICIES),
    "fewer pods": (
        horizontal(labels={LABEL_HELD: "web"}),
        {"spec": {"minReplicas": None}},
        POLICIES,
    ),
    "a window": (
        horizontal(behavior=MIN, labels={LABEL_HELD: "web"}),
        {"spec": {"behavior": {"scaleUp": {"stabilizationWindowSeconds": 9}}}},
        POLICIES,
    ),
    "a policy": (
        horizontal(behavior=MIN),
        {"spec": {"behavior": {"scaleUp": {"selectPolicy": "Max"}}}},
        "only disable",
    ),
    "no behavior": (horizontal(behavior=MIN), {"spec": {"behavior": None}}, "only disable"),
    "a label": (
        horizontal(labels={LABEL_HELD: "web"}),
        {"metadata": {"labels": {"team": ""}}},
        HOLDS,
    ),
    "one annotation less": (
        horizontal(labels={LABEL_HELD: "web"}, annotations={"note": "b"}),
        {"metadata": {"annotations": {"note": None}}},
        HOLDS,
    ),
    "KEDA's target": (scaled(), {"spec": {"scaleTargetRef": {"name": "x"}}}, "spec"),
    "KEDA's number of pods": (
        scaled(),
        {"metadata": {"annotations": {f"{PAUSED}-replicas": "0"}}},
        HOLDS,
    ),
}


@pytest.mark.parametrize("what", REFUSED)
def test_the_operator_may_not_change(what: str, policies: dict[str, Policy]) -> None:
    before, change, why = REFUSED[what]
    (refusal,) = refusals(policies[before["kind"]], merge(before, change), before)
    assert why in refusal
