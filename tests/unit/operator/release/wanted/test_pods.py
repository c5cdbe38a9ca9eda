"""Which edits of the spec change what is concluded about a running pod."""

import msgspec
import pytest

from hotupgrade_api.handoff import Handoff
from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.spec import HotUpgradeSpec
from tests.worlds.examples import GOOD, assessed, spec

ARTIFACT = msgspec.to_builtins(GOOD)
RECORD = InjectionRecord(container="web", handoff=Handoff())


@pytest.mark.parametrize(
    ("edit", "changed"),
    [
        ({"container": "other"}, {"injected", "agent", "no_launcher_reason", "missing_from_spec"}),
        ({"handoff": {"stopSignal": "SIGUSR1"}}, {"outdated_settings", "missing_from_spec"}),
        ({"handoff": {"mode": "Activation"}}, {"incapable_reason"}),
        ({"newPods": {"onFetchFailure": "BootImage"}}, {"started_with"}),
        (
            {"artifact": {**ARTIFACT, "secretRef": {"name": "login"}}},
            {"incapable_reason", "missing_from_spec"},
        ),
        ({"artifact": ARTIFACT}, set()),
    ],
)
def test_edit_changes_only_what_depends_on_it(edit, changed):
    edited = msgspec.convert(msgspec.to_builtins(spec(None)) | edit, HotUpgradeSpec)
    before, after = (
        msgspec.structs.asdict(assessed(s, record=RECORD)) for s in (spec(None), edited)
    )
    assert {name for name in before if before[name] != after[name]} == changed
