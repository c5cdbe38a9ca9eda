"""An operator of an earlier release can read the status of today's agent."""

import itertools
from collections.abc import Iterable
from pathlib import Path

import pytest
from msgspec.structs import replace

from hotupgrade_api.agent_messages import AgentStatus, FailureReason, Progress
from hotupgrade_api.later_reasons import NEAREST, QUERY, readable
from hotupgrade_api.launcher_status import (
    LauncherStatus,
    Mode,
    TakenBack,
    UpgradeState,
    UpgradeStatus,
)
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.twin import Launchers, Pairing, Part, Role
from tests.contract import surface
from tests.contract.releases import RELEASED

START = "message AgentStatus."
LATER = (PodState.STOPPED, UpgradeState.STOPPED, Part.KEEPING)


def choices(lines: Iterable[str]) -> dict[str, set[str]]:
    """The values of each field of the status that has a fixed set of them."""
    fields = (line.partition(" takes ") for line in lines if line.startswith(START))
    return {name.removeprefix(START): set(words.split()) for name, _, words in fields if words}


def status(reason: str) -> AgentStatus:
    """The reason is in every place where an agent can report it."""
    progress = Progress(id="u1", revision="r1", state=PodState.FAILED, reason=FailureReason(reason))
    launcher = None
    if reason in set(TakenBack):
        ended = UpgradeStatus(id="u1", state=UpgradeState.ROLLED_BACK, reason=TakenBack(reason))
        launcher = LauncherStatus(sequence=1, mode=Mode.TRANSPARENT, upgrade=ended, beside=[ended])
    return AgentStatus(
        pod_uid="p", sequence=1, agent_version="1", progress=progress, launcher=launcher
    )


def reasons(found: AgentStatus) -> dict[str, str | None]:
    assert found.progress
    listed: dict[str, str | None] = {"progress.reason": found.progress.reason}
    if found.launcher and found.launcher.upgrade:
        listed["launcher.upgrade.reason"] = found.launcher.upgrade.reason
        listed["launcher.beside[].reason"] = found.launcher.beside[0].reason
    return listed


def in_states(of_pod: PodState, of_launcher: UpgradeState, part: Part) -> AgentStatus:
    upgrade, pairing = UpgradeStatus(id="u1", state=of_launcher), Pairing(role=Role.APP, part=part)
    launcher = LauncherStatus(
        sequence=1, mode=Mode.TRANSPARENT, upgrade=upgrade, beside=[upgrade], pairing=pairing
    )
    return replace(
        status("Requested"),
        progress=Progress(id="u1", revision="r1", state=of_pod),
        launcher=launcher,
        launchers=Launchers(app=pairing, twin=pairing),
    )


def states(found: AgentStatus) -> dict[str, str]:
    return {
        "progress.state": found.progress.state,
        "launcher.upgrade.state": found.launcher.upgrade.state,
        "launcher.beside[].state": found.launcher.beside[0].state,
        "launcher.pairing.part": found.launcher.pairing.part,
        "launchers.app.part": found.launchers.app.part,
        "launchers.twin.part": found.launchers.twin.part,
    }


@pytest.mark.parametrize("release", RELEASED, ids=lambda path: path.name)
def test_agent_reports_only_reasons_that_an_earlier_operator_knows(release: Path) -> None:
    known = choices((release / "surface.txt").read_text().splitlines())
    for reason in FailureReason:
        for field, reported in reasons(readable(status(reason), known=())).items():
            assert reported in known[field], f"{field}: {reason} needs a line in NEAREST"


@pytest.mark.parametrize("release", RELEASED, ids=lambda path: path.name)
def test_no_other_field_has_values_that_an_earlier_operator_does_not_know(release: Path) -> None:
    known, now = choices((release / "surface.txt").read_text().splitlines()), surface.lines()
    later = {field: words - known.get(field, words) for field, words in choices(now).items()}
    replaced = {*states(in_states(*LATER)), *reasons(status("Requested"))}
    assert {field for field, words in later.items() if words} <= replaced


@pytest.mark.parametrize("release", RELEASED, ids=lambda path: path.name)
def test_agent_reports_only_states_that_the_operator_knows(release: Path) -> None:
    known = choices((release / "surface.txt").read_text().splitlines())
    for each in itertools.product(PodState, UpgradeState, Part):
        found = in_states(*each)
        for field, reported in states(readable(found, known=())).items():
            assert reported in known.get(field, {reported}), f"{field} needs NEAREST_STATE"
        assert readable(found, known=QUERY.partition("=")[2].split(",")) == found


@pytest.mark.parametrize("reason", NEAREST)
def test_reason_that_the_operator_knows_is_reported(reason: FailureReason) -> None:
    assert readable(status(reason), known=NEAREST) == status(reason)
