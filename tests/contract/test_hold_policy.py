"""The admission policy that keeps a Deployment's hold while the webhook does not answer."""

import pytest

from tests.admission import Request
from tests.contract.rendered_chart import policy
from tests.worlds.held_workloads import changed, deployment, replica_set

pytestmark = pytest.mark.needs("Helm")
CONTROLLER = "system:serviceaccount:kube-system:deployment-controller"


def held(image="web:2", surge="25%", pods=3):
    workload = changed(deployment(image, held=True), uid="u")
    rolling = {"rollingUpdate": {"maxSurge": surge}}
    strategy = {"type": "Recreate"} if surge is None else rolling
    return changed(changed(workload, "spec", strategy=strategy), "status", replicas=pods)


def is_refused(owner, image, before, after, by=CONTROLLER):
    old = None if before is None else replica_set("b", image, before)
    request = Request(by, "default", replica_set("b", image, after), old, owner)
    return bool(policy("-hold").refusals(request))


@pytest.mark.parametrize("surge", ["25%", 1])
@pytest.mark.parametrize("before", [None, 0])
def test_the_controller_starts_no_pod_of_the_held_image(before, surge):
    assert is_refused(held(surge=surge), "web:2", before, 1)


ALLOWED = {
    "what the webhook has changed": (held(), "web:2", 0, 0),
    "scaling the old pods": (held(), "web:1", 3, 4),
    "the good image after a scale to zero": (held(), "web:1", 0, 3),
    "the next image": (held(), "web:20", None, 1),
    "an undo": (held("web:1"), "web:1", 0, 3),
    "the upgraded pods": (held(), "web:2", 3, 4),
    "a Deployment without pods": (held(pods=0), "web:2", 0, 3),
    "a rollout that has stopped a pod": (held(surge=0), "web:2", 0, 1),
    "the same in percent": (held(surge="0%"), "web:2", 0, 1),
    "a rollout that has stopped all pods": (held(surge=None), "web:2", 0, 3),
    "another Deployment": (changed(held(), uid="other"), "web:2", 0, 1),
    "a user": (held(), "web:2", 0, 1, "alice"),
}


@pytest.mark.parametrize("what", ALLOWED)
def test_the_policy_allows(what):
    assert not is_refused(*ALLOWED[what])
