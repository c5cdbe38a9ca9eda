"""What happens to a pod in a year: its operator's certificates expire or get lost, and it gets many
releases. tests/functional has more cases of each."""

from base64 import b64decode, b64encode
from datetime import UTC, datetime

import pytest

from hotupgrade_operator.clients.certs.certificates import Identity, renew
from hotupgrade_operator.clients.certs.issuer import DAY, LEAF_LIFE
from tests.e2e import followed_image, whole_image
from tests.e2e.agent import SECRET
from tests.e2e.app import FIRST, SECOND, App, pushed
from tests.e2e.load import Load
from tests.e2e.manifests import MOVE
from tests.e2e.registry import pull_secret
from tests.e2e.release import DEPLOYMENT_NAME, stopped_operator
from tests.e2e.workload import response

pytestmark = pytest.mark.long

RELEASES = 50


@pytest.fixture
def app(namespace, images):
    made = App(namespace, pushed(images))
    namespace.apply(pull_secret(), *made.manifests(FIRST))
    made.until_all_run(FIRST)
    namespace.until("the agents run", lambda: all(pod.revision for pod in namespace.pods("web")))
    return made


def test_release_is_hot_after_the_certificates_of_a_stopped_operator_expired(app, operator):
    pods, host = set(app.answers()), f"{DEPLOYMENT_NAME}.{operator.name}.svc"
    with stopped_operator(operator, app.namespace):
        data = {k: b64decode(v) for k, v in operator.get("secret", SECRET)["data"].items()}
        now, names = datetime.now(UTC), [host, f"{host}.cluster.local"]
        # The certificates of another Service are replaced at once.
        expired = renew(
            renew(Identity.of_secret(data), now, ["other"]), now - LEAF_LIFE - DAY, names
        )
        assert expired.expiries()["webhook"] < now
        data = {key: b64encode(value).decode() for key, value in expired.secret_data().items()}
        operator.cluster.patch("secret", operator.name, SECRET, {"data": data})
    app.namespace.apply(*app.manifests(SECOND))
    app.until_all_run(SECOND)
    assert set(app.answers()) == pods


def test_release_replaces_the_pods_that_trust_a_lost_ca_and_the_next_is_hot(app, operator):
    namespace, before = app.namespace, followed_image.identities(app.namespace)
    with stopped_operator(operator, namespace):
        operator.kubectl("delete", "secret", SECRET)
    namespace.until("the status says why", lambda: "another CA" in str(namespace.status("web")))
    assert followed_image.identities(namespace) == before
    app.until_serves(FIRST, FIRST)

    namespace.apply(*app.manifests(SECOND))
    namespace.until("a rolling update", lambda: SECOND in app.answers().values(), 600)
    app.until_all_run(SECOND)
    namespace.until("the agents run", lambda: all(pod.revision for pod in namespace.pods("web")))
    pods = set(app.answers())
    namespace.apply(*app.manifests(FIRST))
    app.until_all_run(FIRST)
    assert set(app.answers()) == pods


@pytest.mark.parametrize("overlap", ["Allow", "Never"])
def test_fifty_images_come_to_one_pod_and_fail_no_request(overlap, namespace, images):
    """Its containers restart each time, and the kubelet counts that."""
    handoff = {**MOVE, "rollbackWindowSeconds": 0, "overlap": overlap, "readyTimeoutSeconds": 90}
    first, spec = whole_image.release(images, "0", FIRST), {"strategy": {"type": "HotOnly"}}
    before = whole_image.deployed(namespace, first, spec=spec, handoff=handoff)
    for tens in range(0, RELEASES, 10):
        load = Load(namespace, "web", rate=5, timeout="90s")  # it ends after ten minutes
        for number in map(str, range(tens + 1, tens + 11)):
            whole_image.set_image(namespace, whole_image.release(images, number, FIRST))
            whole_image.until_upgraded(namespace)
            (pod,) = namespace.pods("web")
            assert (pod.uid, response(pod, "/env?RELEASE")) == (before.uid, number)
        report = load.stop()
        assert report.failed == 0, report
