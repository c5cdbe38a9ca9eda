"""Decisions read a Memory, and never the report for people."""

import ast
from pathlib import Path

import pytest

from hotupgrade_api.resource_status import FailedPod, HotUpgradeStatus, RememberedStatus
from hotupgrade_api.upgrade_record import UpgradeRecord
from hotupgrade_operator import release
from hotupgrade_operator.release.model.causes import Cause
from hotupgrade_operator.release.model.memory import Memory
from tests.worlds.world import GOOD, world

DECODERS = ("memory.py", "observation.py")


def reads_stored_status(node):
    match node:
        case ast.Attribute(attr="status", value=ast.Name(id="seen") | ast.Attribute(attr="seen")):
            return True
        case ast.alias(name="HotUpgradeStatus"):
            return True
    return False


@pytest.mark.parametrize("package", ["model", "pods", "delivery", "wanted", "rollout"])
def test_no_decision_goes_around_the_memory(package):
    """A Memory has no field of the report, so the type checker finds any other such use."""
    files = sorted((Path(release.__file__).parent / package).rglob("*.py"))
    assert files
    found = [
        f"{file.name}:{node.lineno}"
        for file in files
        if package != "model" or file.name not in DECODERS
        for node in ast.walk(ast.parse(file.read_text()))
        if reads_stored_status(node)
    ]
    assert found == []


def test_memory_shares_only_the_remembered_fields_with_the_status():
    shared = {*Memory.__struct_fields__} & {*HotUpgradeStatus.__struct_fields__}
    assert shared == {*RememberedStatus.__struct_fields__}


def test_memory_is_written_back_without_a_loss():
    w = world(GOOD)
    w.settle()
    status = w.seen.status
    assert Memory.of(status).written_to(status) == status
    assert Memory.of(status).written_to(HotUpgradeStatus()).history == status.history != []


def test_facts_are_taken_from_the_report():
    status = HotUpgradeStatus(
        upgrades=[
            UpgradeRecord(number=1, image="app:1", result="Rejected"),
            UpgradeRecord(number=2, image="app:2", result="Stable"),
            UpgradeRecord(number=3, image="app:3", result="Superseded", started_at="3"),
            UpgradeRecord(
                number=4, image="app:4", started_at="4", reason="RequiresRestart", message="why"
            ),
        ],
        failed_pods=[
            FailedPod(name="a", reason="AgentUnreachable", since="1"),
            FailedPod(name="b", reason="NotInjected", since="2"),
        ],
    )
    memory = Memory.of(status)
    assert memory.last_stable_image == "app:2"
    assert memory.images_since_stable == (("app:4", "4"), ("app:3", "3"))
    assert memory.unproven_images == {"app:1", "app:3", "app:4"}
    assert memory.hold_obstacles == {"app:4": Cause("", "why")}
    assert (memory.unreachable_since, memory.not_injected_since) == ({"a": "1"}, {"b": "2"})
