from datetime import UTC, datetime

import msgspec
import pytest

from hotupgrade_operator.admission.holds.recreated_workload import ExistingPod
from hotupgrade_operator.admission.predecessor import ending_pod

NOW = datetime(2026, 1, 1, 0, 1, tzinfo=UTC)


@pytest.mark.parametrize(
    ("kind", "end_of_grace", "finalizers", "is_awaited"),
    [
        ("ReplicaSet", "2026-01-01T00:01:30Z", [], True),
        ("ReplicaSet", "2026-01-01T00:00:00Z", [], True),
        ("ReplicaSet", "2025-12-31T23:58:00Z", [], False),
        ("ReplicaSet", "2026-01-01T00:00:55Z", ["example.com/keep"], True),
        ("ReplicaSet", "2026-01-01T00:00:00Z", ["example.com/keep"], False),
        ("ReplicaSet", "", [], False),
        ("Job", "2026-01-01T00:01:30Z", [], False),
    ],
)
def test_a_deleted_replica_is_awaited_while_it_may_run(kind, end_of_grace, finalizers, is_awaited):
    meta = {"name": "a", "deletionTimestamp": end_of_grace, "ownerReferences": [{"kind": kind}]}
    pod = msgspec.convert({"metadata": {**meta, "finalizers": finalizers}}, ExistingPod)
    assert ending_pod([pod], NOW) == "a" * is_awaited
