"""A Deployment's ReplicaSet gets a version before it can migrate data."""

from hotupgrade_operator.objects.records.replica_set_templates import (
    can_keep_pods,
    changed_replica_sets,
    has_template,
    stored_replica_sets,
)
from tests.worlds.held_workloads import HELD, REVISION, images, replica_set, template

ACTIVE, NEW = replica_set("a", "web:1", 1), replica_set("b", "web:2", 0, 2)


def test_successors_get_the_version_and_a_rollout_or_an_undo_can_still_follow():
    kept, active = stored_replica_sets(HELD, [ACTIVE, NEW], template("web:2"))
    assert images([active]) == {"web-a": "web:2"}
    assert not has_template(active, template("web:2"))
    assert has_template(kept, template("web:1"))
    assert [each["metadata"]["annotations"].get(REVISION) for each in (kept, active)] == ["1", None]
    assert stored_replica_sets(HELD, [ACTIVE, NEW, kept], template("web:2")) == [active]
    assert stored_replica_sets(HELD, [active, NEW, kept], template("web:2")) == []


def test_pods_stay_at_the_end_of_the_hold():
    stored = [*stored_replica_sets(HELD, [ACTIVE, NEW], template("web:2")), NEW]
    assert can_keep_pods(HELD, stored, "web")
    active, other = changed_replica_sets(HELD, stored)
    assert [has_template(each, template("web:2")) for each in (active, other)] == [True, False]


def test_way_back_writes_only_what_was_stored():
    assert stored_replica_sets(HELD, [ACTIVE, NEW], template("web:1")) == []
    stored = stored_replica_sets(HELD, [ACTIVE, NEW], template("web:2"))
    assert images(stored_replica_sets(HELD, stored, template("web:1"))) == {"web-a": "web:1"}
