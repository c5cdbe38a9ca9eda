"""What the controller of a held workload may write."""

from datetime import UTC, datetime, timedelta

import pytest

from hotupgrade_operator.admission.holds import held_controllers as rules
from hotupgrade_operator.admission.holds.held_controllers import TIMED_OUT, held_status
from hotupgrade_operator.objects.kube.labels import Node
from hotupgrade_operator.objects.records.hold import ANNOTATION_STATE, hold_record
from hotupgrade_operator.objects.records.revision_labels import REVISION_HASH, labels_to_replace
from hotupgrade_operator.objects.replica_set_sizes import DESIRED_REPLICAS, MAX_REPLICAS
from tests.worlds.held_workloads import HELD, changed, images, replica_set, template

HOLD = hold_record(HELD)
NOW = datetime(2026, 1, 1, tzinfo=UTC)


@pytest.mark.parametrize(
    ("had", "asked", "others", "replicas", "image"),
    [
        (None, 1, 3, 0, "web:2"),  # the template's ReplicaSet is created
        (0, 1, 3, 0, "web:2"),
        (3, 0, 0, 3, "web:2"),  # Recreate, or no surge
        (2, 3, 0, 3, "web:2"),  # a user scales
        (0, 3, 0, 3, "web:1"),  # from zero
        (None, 0, 0, 0, "web:2"),
        (1, 2, 2, 1, "web:2"),  # the webhook had missed a request
    ],
)
def test_a_deployment_scales_and_replaces_no_pod(had, asked, others, replicas, image):
    before = None if had is None else replica_set("a", "web:2", had)
    after, rest = replica_set("a", "web:2", asked), [replica_set("b", "web:1", others)]
    stored = rules.replica_set(before, after, HELD, HOLD, rest)
    assert (stored["spec"]["replicas"], images([stored])) == (replicas, {"web-a": image})


@pytest.mark.parametrize("asked", [2, 1, 0], ids=["adoption", "rolling-update", "recreate"])
def test_size_and_annotations_agree_if_the_controller_has_not_seen_a_scaling(asked):
    outdated = {DESIRED_REPLICAS: "2", MAX_REPLICAS: "3"}
    before, after = (
        changed(replica_set("a", "web:1", n), annotations=outdated) for n in (2, asked)
    )
    stored = rules.replica_set(before, after, HELD, HOLD, [])
    assert stored["spec"]["replicas"] == 3
    assert stored["metadata"]["annotations"] == {DESIRED_REPLICAS: "3", MAX_REPLICAS: "4"}


def pod(name="web-0", node="a", **status):
    made = template("web:2", **{REVISION_HASH: "new", "pod-template-generation": "2"})
    on_node = affinity(term("In", node, "metadata.name", "matchFields"))
    made = changed(changed(made, name=name), "spec", **on_node)
    return {**made, "status": status}


def test_a_new_pod_of_a_set_has_the_good_image_and_counts_as_an_old_one():
    made = rules.new_pod(pod(), HELD, HOLD)
    assert [each["image"] for each in made["spec"]["containers"]] == ["web:1", "proxy:1"]
    (label,) = labels_to_replace(HELD, [], "web")
    assert made["metadata"]["labels"] == {"app": "web", REVISION_HASH: label}


def test_a_daemon_set_gets_one_pod_for_each_node():
    assert rules.is_surge(pod(), [pod()])
    assert not rules.is_surge(pod(node="b"), [pod()])
    assert not rules.is_surge(pod(), [changed(pod(), deletionTimestamp="now")])


def test_a_set_deletes_pods_for_other_reasons_than_the_rollout():
    stateful = {**HELD, "kind": "StatefulSet"}
    assert [rules.may_delete(pod(f"web-{n}"), stateful, None) for n in (2, 3)] == [False, True]
    assert rules.may_delete(pod(), changed(stateful, "spec", ordinals={"start": 1}), None)
    assert rules.may_delete(pod(phase="Failed"), stateful, None)
    assert rules.may_delete(pod(), {**HELD, "kind": "DaemonSet"}, None)


def test_a_kind_without_ordinals_is_not_taken_for_one_with_a_pod_on_each_node():
    assert not rules.may_delete(pod(), {**HELD, "kind": "CloneSet"}, None)


def affinity(*terms):
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}
    return {"affinity": {"nodeAffinity": required}}


def term(operator, value, key="cores", part="matchExpressions"):
    return {part: [{"key": key, "operator": operator, "values": [value]}]}


@pytest.mark.parametrize(
    ("spec", "deleted"),
    [
        ({}, False),
        ({"nodeSelector": {"cores": "8"}}, False),
        ({"nodeSelector": {"cores": "4"}}, True),
        (affinity(term("In", "4"), term("Gt", "4")), False),
        (affinity(term("Lt", "8"), term("Gt", "4", "missing"), {}), True),
        (affinity(term("In", "8") | term("NotIn", "a", "metadata.name", "matchFields")), True),
    ],
)
def test_a_daemon_set_deletes_only_the_pod_whose_own_node_does_not_fit(spec, deleted):
    daemon = changed({**HELD, "kind": "DaemonSet"}, "status", numberMisscheduled=1)
    daemon = changed(daemon, "spec", template=changed(template("web:2"), "spec", **spec))
    assert rules.may_delete(pod(), daemon, Node("a", {"cores": "8"})) == deleted


def with_status(state, reason, observed=2, updated=0):
    made = changed(HELD, annotations=HELD["metadata"]["annotations"] | {ANNOTATION_STATE: state})
    conditions = [{"type": "Progressing", "reason": reason}]
    counts = {"replicas": 3, "updatedReplicas": updated}
    return changed(made, "status", observedGeneration=observed, conditions=conditions, **counts)


@pytest.mark.parametrize(
    ("before", "after", "fails"),
    [
        (with_status("", "x"), with_status("Failed: no", "x"), True),
        (with_status("", "x"), with_status("Upgrading", TIMED_OUT), False),
        (with_status("", "x"), with_status("Waiting", TIMED_OUT), True),
        (with_status("", TIMED_OUT), with_status("Waiting", TIMED_OUT), True),
        (with_status("", TIMED_OUT, observed=1), with_status("", TIMED_OUT), False),
    ],
)
def test_a_deployment_fails_after_a_rollback_or_without_progress(before, after, fails):
    stored = held_status(before, after, NOW)
    (condition,) = stored["status"]["conditions"]
    assert (condition["reason"] == TIMED_OUT) is fails
    if "Failed" in after["metadata"]["annotations"][ANNOTATION_STATE]:
        assert held_status(stored, after, NOW + timedelta(seconds=5)) == stored


def test_a_rollout_is_not_complete_while_it_is_held():
    complete = with_status("Upgrading", "NewReplicaSetAvailable", updated=3)
    assert held_status(complete, complete, NOW)["status"]["observedGeneration"] == 1
