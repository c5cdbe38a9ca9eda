"""handoff.keptConnections: where it is allowed."""

import pytest

from hotupgrade_api.handoff import Handoff, HandoffMode, KeptConnections
from hotupgrade_operator.release.wanted.validation import spec_problem
from tests.worlds.world import spec


@pytest.mark.parametrize("mode", HandoffMode)
def test_move_needs_mode_transparent(mode: HandoffMode) -> None:
    problem = spec_problem(
        spec(None, handoff=Handoff(mode=mode, kept_connections=KeptConnections.MOVE))
    )
    refusal = f"spec.handoff.keptConnections is Move: must be Auto or Leave in mode {mode}"
    assert problem == (refusal if mode in (HandoffMode.ACTIVATION, HandoffMode.SIGNAL) else "")
    assert spec_problem(spec(None, handoff=Handoff(mode=mode))) == ""
