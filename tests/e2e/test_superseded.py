"""A rolling update to another image supersedes a hot upgrade, until the user undoes it."""

import pytest

from tests.cluster.images import names
from tests.e2e.artifacts import Artifacts
from tests.e2e.cluster import TIMEOUT
from tests.e2e.manifests import GO
from tests.e2e.namespace import Namespace
from tests.e2e.workload import Workload, response

pytestmark = pytest.mark.long


def superseded(namespace: Namespace, status: str) -> bool:
    found = namespace.condition("web", "Superseded")
    return found is not None and found.status == status


def test_new_image_supersedes_the_hot_upgrade_until_it_is_undone(
    namespace: Namespace, artifacts: Artifacts
) -> None:
    workload = Workload(namespace, "web", GO)
    workload.upgrade(artifacts.spec("v2", "v2"))
    revision = {pod.revision for pod in workload.pods()}
    namespace.kubectl("set", "image", "deployment/web", f"web={names.APP_V5}")
    namespace.kubectl("rollout", "status", "deployment/web", TIMEOUT)
    rolled = workload.until_pods_are_ready(2)
    assert [response(pod) for pod in rolled] == ["v5", "v5"]
    namespace.until("Superseded", lambda: superseded(namespace, "True"))
    assert [response(pod) for pod in workload.pods()] == ["v5", "v5"]
    namespace.kubectl("rollout", "undo", "deployment/web")
    namespace.kubectl("rollout", "status", "deployment/web", TIMEOUT)
    restored = workload.until_pods_are_ready(2)
    assert [response(pod) for pod in restored] == ["v2", "v2"]
    namespace.until("not Superseded", lambda: superseded(namespace, "False"))
    workload.until_ready("Upgraded")
    assert {pod.revision for pod in workload.pods()} == revision
