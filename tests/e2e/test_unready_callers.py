"""Callers that can reach an unready pod in Kubernetes can also reach an unready new process."""

import pytest

from tests.e2e import manifests
from tests.e2e.database import SET, database
from tests.e2e.load import Load
from tests.e2e.whole_image import release, set_image
from tests.e2e.workload import response

pytestmark = pytest.mark.long


def release_unready_version(namespace, images):
    set_image(namespace, release(images, "sick", "sick"), SET)

    def says_why():
        return "web-0 waits for a probe" in namespace.condition("web", "Ready").message

    namespace.until("the status says what the pod waits for", says_why)


def version_at(pod):
    try:
        return response(pod)
    except OSError:  # connections are reset from the end of the wait until the release
        return None


def test_callers_come_in_at_once_if_every_service_publishes_unready_pods(namespace, images):
    pod = database(namespace, release(images, "0", "v2"), maxWaitSeconds=3600)
    service = manifests.service("web")
    service["spec"]["publishNotReadyAddresses"] = True
    namespace.apply(service)
    release_unready_version(namespace, images)
    assert response(pod) == "v3"


def test_callers_come_in_when_the_pod_has_left_an_ordinary_service(namespace, images):
    pod = database(namespace, release(images, "0", "v2"), maxWaitSeconds=10)
    load = Load(namespace, "web", rate=20, timeout="5s")
    release_unready_version(namespace, images)
    namespace.until("the pod is not ready", lambda: not namespace.pod("web-0").ready)
    namespace.until("its address answers", lambda: version_at(pod) == "v3")
    assert set(load.stop().versions) <= {"v2"}
