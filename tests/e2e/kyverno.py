"""`make e2e-kyverno`: releases under the real Kyverno, and the exceptions in deploy/policies."""

from pathlib import Path

import pytest
import yaml

from tests.cluster.kyverno import build
from tests.e2e import manifests
from tests.e2e.cluster import until
from tests.e2e.daemon import running
from tests.e2e.http_endpoint import LOOPBACK
from tests.e2e.ledger import LedgerImages
from tests.e2e.tenant import KEEPER, SIDE_BY_SIDE, TWIN, Tenant
from tests.functional.launcher_process import ROOT

POLICIES, EXCEPTIONS = Path(__file__).with_name("kyverno_policies"), ROOT / "deploy/policies"
NAME, PORT = "kyverno", 19443
VARIABLES = (
    *(f"KYVERNO_{each}" for each in ("NAMESPACE", "SERVICEACCOUNT_NAME", "DEPLOYMENT", "POD_NAME")),
    "INIT_CONFIG",
    "METRICS_CONFIG",
)
OPTIONS = (
    f"--serverIP={LOOPBACK}:{PORT}",
    f"--webhookServerHost={LOOPBACK}",
    f"--webhookServerPort={PORT}",
    "--webhookTimeout=30",
    "--caSecretName=ca",
    "--tlsSecretName=tls",
    "--backgroundServiceAccountName=none",
    "--reportsServiceAccountName=none",
    "--disableMetrics",
    "--controllerRuntimeMetricsAddress=0",
    "--admissionReports=false",
    "--generateValidatingAdmissionPolicy=false",
    "--enablePolicyException",
    f"--exceptionNamespace={NAME}",
)
BAD_POD = {
    "metadata": {"name": "bad", "labels": {"app": "bad"}},
    "spec": {"containers": [{"name": "bad", "image": "example.com/bad:1"}]},
}


@pytest.fixture(scope="module", autouse=True)
def kyverno(cluster, operator):
    """Outside of pods, as the administrator. It registers its webhooks itself."""
    folder, layout = build(), cluster.layout
    cluster.create_namespace(NAME, {})
    cluster.kubectl("create", "-f", str(folder / "crds"))
    cluster.await_crds()
    command = ["env", *(f"{each}={NAME}" for each in VARIABLES), str(folder / NAME), *OPTIONS]
    command.append(f"--kubeconfig={layout.kubeconfig('admin')}")

    def is_registered():
        found = cluster.list("mutatingwebhookconfiguration", "")
        return any(each["metadata"]["name"].startswith(NAME) for each in found)

    with running(command, layout.logs / "kyverno.log", is_registered):
        yield


@pytest.fixture(scope="module")
def ledgers(images):
    return LedgerImages(images)


def apply(namespace, file):
    """Until the test ends."""
    until(
        f"Kyverno accepts {file.name}",
        lambda: not namespace.refusal_of_text(file.read_text(), "create", "--namespace="),
    )
    namespace.cluster.kubectl("create", "-f", str(file))
    namespace.at_end.callback(namespace.cluster.kubectl, "delete", "-f", str(file))


def refusal(namespace, pod=BAD_POD):
    return namespace.cluster.refusal(namespace.name, pod, "pod")


def enforce(namespace, name):
    """Only Kyverno judges the namespace's pods then. Returns when each policy refuses a bad one."""
    file = POLICIES / f"{name}.yaml"
    labels = ("policies=company", "pod-security.kubernetes.io/enforce-")
    namespace.kubectl("label", "namespace", namespace.name, *labels)
    apply(namespace, file)
    names = [each["metadata"]["name"] for each in yaml.safe_load_all(file.read_text())]
    until(
        "the policies are in force",
        lambda: all(map(refusal(namespace).__contains__, names)),
        explain=lambda: refusal(namespace),
    )


@pytest.mark.parametrize("shape", [SIDE_BY_SIDE, TWIN, KEEPER])
def test_usual_policies_need_no_exception(namespace, ledgers, shape):
    enforce(namespace, "usual")
    tenant = Tenant(namespace, ledgers, shape)
    assert tenant.goes_hot(), tenant.why_rolled()


def test_strict_policy_is_named_and_the_release_rolls(namespace, ledgers):
    tenant = Tenant(namespace, ledgers, SIDE_BY_SIDE)
    enforce(namespace, "cluster-policy")
    assert not tenant.goes_hot()
    assert "require-limits" in tenant.why_rolled()


@pytest.mark.parametrize("kind", ["cluster-policy", "validating-policy"])
def test_exceptions_let_a_release_go_hot_under_strict_policies(namespace, ledgers, kind):
    apply(namespace, EXCEPTIONS / f"kyverno-{kind}.yaml")
    enforce(namespace, kind)
    tenant = Tenant(namespace, ledgers, TWIN)
    assert tenant.goes_hot(), tenant.why_rolled()
    without_limits = manifests.deployment("other", manifests.GO, manifests.Options())
    assert "require-limits" in namespace.refusal(without_limits)
