"""Whether the EndpointSlices of a Service are current."""

import json

import msgspec
import pytest

from hotupgrade_operator.features.routes.gateway.services import are_current, ready_pods
from tests.worlds.world import pod

OLD, NEW = pod("old"), msgspec.structs.replace(pod("new"), revision_label="new")


def slices(*endpoints: tuple[str, bool | None]) -> bytes:
    made = [
        {"conditions": {} if is_ready is None else {"ready": is_ready}, "targetRef": {"uid": uid}}
        for uid, is_ready in endpoints
    ]
    items = [{"endpoints": None}, {"endpoints": made}, {"endpoints": [{"conditions": {}}]}]
    return json.dumps({"items": items}).encode()


def test_endpoint_without_ready_condition_is_ready() -> None:
    assert ready_pods(slices(("a", True), ("b", None), ("c", False))) == {"a", "b", ""}


@pytest.mark.parametrize(
    ("endpoints", "revision", "agreed"),
    [
        ({"old", "new"}, "", True),
        ({"old"}, "", False),
        ({"new"}, "new", True),
        ({"old", "new"}, "new", False),  # the old one is still there
        (set(), "new", False),
        ({"new", "strange"}, "new", True),
    ],
)
def test_endpoints_are_current_if_they_have_exactly_the_selected_pods(
    endpoints: set[str], revision: str, agreed: bool
) -> None:
    assert are_current(frozenset(endpoints), (OLD, NEW), revision) is agreed


def test_unready_and_terminating_pods_do_not_matter() -> None:
    pods = (
        msgspec.structs.replace(NEW, ready=False),
        msgspec.structs.replace(OLD, terminating=True),
    )
    assert are_current(frozenset(), pods, "new")
    assert are_current(frozenset({"old"}), pods, "new")
