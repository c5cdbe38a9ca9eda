"""When the agent has its pod's launcher replaced by the one of its own image."""

import pytest

from hotupgrade_agent.launcher.update import Step, next_step
from hotupgrade_api.launcher_status import LauncherStatus, Mode, UpgradeState, UpgradeStatus


@pytest.mark.parametrize(
    ("version", "state", "step"),
    [
        ("2", None, Step.DONE),
        ("2", UpgradeState.FLIPPED, Step.DONE),
        ("1", None, Step.REPLACE),
        ("", None, Step.REPLACE),
        ("3", UpgradeState.PROMOTED, Step.REPLACE),
        ("1", UpgradeState.ROLLED_BACK, Step.REPLACE),
        ("1", UpgradeState.STARTING, Step.WAIT),
        ("1", UpgradeState.FLIPPED, Step.WAIT),
    ],
)
def test_another_version_is_replaced_once_no_upgrade_is_under_way(
    version: str, state: UpgradeState | None, step: Step
) -> None:
    upgrade = UpgradeStatus(id="u", state=state) if state else None
    status = LauncherStatus(
        sequence=1, mode=Mode.TRANSPARENT, launcher_version=version, upgrade=upgrade
    )
    assert next_step(status, "2") is step
