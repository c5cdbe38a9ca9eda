"""The operator can only be uninstalled when no pod needs it, and can be installed again."""

import pytest

from tests.e2e import release
from tests.e2e.artifacts import Artifacts
from tests.e2e.cluster import Cluster
from tests.e2e.load import Load
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import AS_OPERATOR, Namespace
from tests.e2e.workload import Workload, response

pytestmark = pytest.mark.long


def test_operator_can_be_uninstalled_when_unused_and_installed_again(
    cluster: Cluster, namespace: Namespace, artifacts: Artifacts
) -> None:
    workload = Workload(namespace, "web", GO, Options(replicas=1))
    workload.upgrade(artifacts.spec("v2", "v2"))
    (before,) = workload.pods()
    load = Load(namespace, "web")
    refusal = release.uninstall()
    assert f"{namespace.name}/web: new pods would run their image's program, not v2" in refusal
    assert "helm rollback hotupgrade" in refusal

    workload.upgrade(None)  # without an artifact, new pods need no operator
    namespace.until("the operator is uninstalled", lambda: not release.uninstall())
    assert response(workload.pods()[0]) == "v1"

    release.install(cluster)
    workload.upgrade(artifacts.spec("v4", "v4"))
    (after,) = workload.pods()
    assert (response(after), after.uid, after.restarts) == ("v4", before.uid, before.restarts)
    report = load.stop()
    assert report.failed == 0, report

    # The policy must see a workload from after the reinstall.
    (newer,) = Workload(namespace, "newer", GO, Options(replicas=1)).pods()
    with pytest.raises(AssertionError, match="only while its rollout is held"):
        namespace.kubectl("delete", "pod", newer.name, "--dry-run=server", *AS_OPERATOR)


def test_limited_install_can_be_uninstalled_after_a_listed_namespace_was_deleted(
    cluster: Cluster, namespace: Namespace, artifacts: Artifacts
) -> None:
    cluster.create_namespace("deleted", {})
    release.upgrade(f"namespaces={{deleted,{namespace.name}}}")
    cluster.kubectl("delete", "namespace", "deleted")
    namespace.until("the webhook is reached", lambda: release.injects(namespace))
    workload = Workload(namespace, "web", GO, Options(replicas=1))
    workload.upgrade(artifacts.spec("v2", "v2"))
    assert f"{namespace.name}/web: new pods would run" in release.uninstall()
    workload.upgrade(None)
    namespace.until("the operator is uninstalled", lambda: not release.uninstall())
    release.install(cluster)
