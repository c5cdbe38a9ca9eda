"""Which pods can be upgraded in the mode of the spec."""

import pytest

from hotupgrade_api.agent_messages import AgentStatus
from hotupgrade_api.handoff import Handoff, HandoffMode
from hotupgrade_api.launcher_status import LauncherStatus, Mode
from tests.worlds.examples import assessed, spec


def check_mode(status, handoff):
    return assessed(spec(None, handoff=handoff), agent=status)


def agent(mode: Mode, capable: bool = True) -> AgentStatus:
    return AgentStatus(
        pod_uid="p",
        sequence=1,
        agent_version="1",
        mode=mode.value,
        hot_capable=capable,
        reason="" if capable else "no seccomp listener",
        launcher=LauncherStatus(sequence=1, mode=mode),
    )


@pytest.mark.parametrize(
    ("wanted", "runs", "fits"),
    [
        (HandoffMode.AUTO, Mode.TRANSPARENT, True),
        (HandoffMode.AUTO, Mode.ACTIVATION, True),
        (HandoffMode.TRANSPARENT, Mode.TRANSPARENT, True),
        (HandoffMode.TRANSPARENT, Mode.ACTIVATION, False),
        (HandoffMode.ACTIVATION, Mode.ACTIVATION, True),
        (HandoffMode.ACTIVATION, Mode.TRANSPARENT, False),
        (HandoffMode.SIGNAL, Mode.SIGNAL, True),
        (HandoffMode.SIGNAL, Mode.TRANSPARENT, False),
    ],
)
def test_pod_in_another_mode_is_not_upgraded_hot(
    wanted: HandoffMode, runs: Mode, fits: bool
) -> None:
    found = check_mode(agent(runs), Handoff(mode=wanted))
    assert found.hot_capable is fits
    assert fits or f"runs in mode {runs.value}" in found.reason


def test_incapable_pod_keeps_its_reason_and_an_unresponsive_one_may_have_any_mode() -> None:
    wanted = Handoff(mode=HandoffMode.ACTIVATION)
    assert check_mode(agent(Mode.PLAIN, capable=False), wanted).reason == "no seccomp listener"
    silent = AgentStatus(pod_uid="p", sequence=1, agent_version="1")
    assert check_mode(silent, wanted).hot_capable
