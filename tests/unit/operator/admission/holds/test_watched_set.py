"""Whether a held StatefulSet may have had a pod that nobody has seen."""

from datetime import UTC, datetime

import pytest

from hotupgrade_api.stop_first import StartedVersion
from hotupgrade_operator.admission.holds.watched_set import (
    has_status_of_before,
    may_have_missed_pod,
    with_condition,
)
from hotupgrade_operator.objects.records.hold import (
    ANNOTATION_GUARDED,
    ANNOTATION_STATE,
    started_annotation,
)
from hotupgrade_operator.objects.template_edit import Revision
from tests.worlds.held_workloads import HELD, changed, template

NOW = datetime(2026, 1, 1, tzinfo=UTC)
RESTORED = {**HELD, "kind": "StatefulSet"}
BEGUN = changed(RESTORED, "status", updateRevision="1", replicas=3, updatedReplicas=3)
STARTED = started_annotation(StartedVersion(revision="r2", pods=["web-2"]))
GUARDED = {ANNOTATION_STATE: "Failed: no", ANNOTATION_GUARDED: "true"}


def missed(before, **status):
    return {**before, "status": {"updateRevision": "2", "replicas": 3, **status}}


def missed_and_copied(before, **status):
    """As the controller of Kubernetes 1.37 writes it."""
    return missed(before, conditions=before["status"]["conditions"], **status)


def seen(before, **status):
    return with_condition(before, missed(before, **status), NOW)


def noted(workload, notes):
    return changed(workload, annotations=workload["metadata"]["annotations"] | notes)


@pytest.mark.parametrize(
    ("workload", "in_doubt"),
    [
        (seen(seen(BEGUN), replicas=2), False),
        (RESTORED, False),
        (seen(RESTORED), False),
        (seen(missed(BEGUN)), True),
        (missed_and_copied(seen(BEGUN), replicas=2), True),
        (seen(missed_and_copied(seen(BEGUN), replicas=2)), True),
        (seen(seen(missed(seen(BEGUN)))), True),
        (seen(missed(BEGUN), updateRevision="3"), True),
        (seen(seen(seen(BEGUN), updatedReplicas=1)), True),
        (seen(noted(seen(BEGUN), STARTED), updatedReplicas=1), False),
        (noted(missed(BEGUN), {ANNOTATION_STATE: "Failed: no"}), True),
        (noted(missed(BEGUN), GUARDED), False),
        (noted(missed(BEGUN), GUARDED | STARTED), True),
        (missed(HELD), False),
    ],
)
def test_doubt_lasts_from_the_first_write_that_the_webhook_has_missed(workload, in_doubt):
    assert may_have_missed_pod(workload) == in_doubt


@pytest.mark.parametrize(
    ("workload", "is_of_before"),
    [
        (BEGUN, True),
        (missed(BEGUN, updatedReplicas=3), False),
        (missed(BEGUN, updateRevision="1", updatedReplicas=2), False),
        (missed(BEGUN, updateRevision="unknown", updatedReplicas=3), False),
    ],
)
def test_pod_may_come_before_the_first_status_of_the_hold(workload, is_of_before):
    revisions = [Revision(n, str(n), template(f"web:{n}")) for n in (1, 2)]
    assert has_status_of_before(workload, revisions) == is_of_before
