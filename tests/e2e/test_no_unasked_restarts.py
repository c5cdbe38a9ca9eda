"""What restarts no pod in plain Kubernetes restarts none with a HotUpgrade."""

import pytest

from hotupgrade_api.resource import ANNOTATION_ROLLED
from tests.e2e.app import FIRST, SECOND, App, pushed
from tests.e2e.namespace import AS_OPERATOR
from tests.e2e.registry import pull_secret

ROLL = '{"spec": {"template": {"metadata": {"annotations": {"' + ANNOTATION_ROLLED + '": "1"}}}}}'


def until_all_run(app, version):
    count = 1 if app.kind == "DaemonSet" else 2
    app.until_rolled_out()
    app.until_serves(*[version] * count)
    app.namespace.until_condition(app.name, "Ready", "Upgraded")


def identities(app):
    return [pod.identity for pod in app.namespace.pods(app.name)]


@pytest.mark.long
@pytest.mark.parametrize("kind", ["StatefulSet", "DaemonSet", "Deployment"])
def test_workload_that_is_created_again_keeps_its_pods(namespace, images, kind):
    """After a rolling update of the operator, and then a hot release."""
    app = App(namespace, pushed(images), kind=kind)
    namespace.apply(pull_secret(), *app.manifests(FIRST))
    until_all_run(app, FIRST)
    namespace.kubectl("patch", kind, "web", "--type=merge", f"--patch={ROLL}", *AS_OPERATOR)
    until_all_run(app, FIRST)
    before = identities(app)
    namespace.apply(app.manifests(SECOND)[1])
    until_all_run(app, SECOND)

    namespace.kubectl("delete", kind, "web", "--cascade=orphan")
    namespace.until_condition("web", "Ready", "WorkloadNotFound")
    namespace.apply(app.manifests(SECOND)[1])
    until_all_run(app, SECOND)
    assert identities(app) == before

    namespace.apply(app.manifests(FIRST)[1])
    until_all_run(app, FIRST)
    assert identities(app) == before


@pytest.mark.long
def test_second_hot_upgrade_comes_and_goes_during_a_release(namespace, images):
    app = App(namespace, pushed(images), steps=({"setPods": 1}, {"pause": {}}))
    wanted, workload = app.manifests(FIRST)
    namespace.apply(pull_secret(), wanted, workload)
    app.until_all_run(FIRST)
    before = identities(app)
    namespace.apply({**wanted, "metadata": {"name": "former"}})
    namespace.until_condition("former", "Stalled", "OtherHotUpgrade")

    namespace.apply(app.manifests(SECOND)[1])
    app.until_paused()
    namespace.kubectl("delete", "hotupgrade/former")
    namespace.apply({**wanted, "metadata": {"name": "third"}})
    namespace.until_condition("third", "Stalled", "OtherHotUpgrade")
    app.until_paused()
    namespace.request("web", "promote")
    app.until_all_run(SECOND)
    assert identities(app) == before
