"""status.history: what is left of many versions."""

import msgspec

from hotupgrade_api.revision import revision_of
from hotupgrade_operator.release.model.revisions import MAX_BYTES
from hotupgrade_operator.release.wanted.validation import MAX_ARTIFACT_BYTES
from tests.worlds.world import GOOD, spec, world


def test_history_of_large_artifacts_fits_into_the_status() -> None:
    w = world(None, pods=1)
    path = "/" + "x" * (MAX_ARTIFACT_BYTES - 500)
    versions = [msgspec.structs.replace(GOOD, sha256=f"{n:064x}", replaces=path) for n in range(12)]
    for version in versions:
        w.apply(spec(version, revision_history_limit=100))
        w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")
    history = w.seen.status.history
    assert len(msgspec.json.encode(history)) < MAX_BYTES + MAX_ARTIFACT_BYTES
    assert [e.revision for e in history][-2:] == [revision_of(v) for v in versions[-2:]]
