"""The value `namespaces` limits the operator's rights and webhooks."""

import subprocess

import pytest

from hotupgrade_kubectl.commands.chart_values import NOT_SERVED
from tests.contract.rendered_chart import environment
from tools.chart import NAMESPACE, objects, one, render

pytestmark = pytest.mark.needs("Helm")
SWITCHES = ("istio", "gatewayAPI", "autoscaling", "resize", "failureLogs", "monitoring.podMonitor")
ALL = ("images.all=true", *(f"{each}.enabled=true" for each in SWITCHES))
NAMES = ["shop", "no"]  # YAML takes the second for a boolean
LIMITED = (*ALL, "namespaces={shop,no}")
WITHOUT_NAMESPACE = {
    *("nodes", "namespaces", "tokenreviews", "mutatingwebhookconfigurations"),
    *("ciliumclusterwidenetworkpolicies", "ciliumegressgatewaypolicies", "globalnetworkpolicies"),
    *("adminnetworkpolicies", "baselineadminnetworkpolicies", "clusternetworkpolicies"),
}


def rights(rendered, namespace=None):
    """What the bindings of this namespace give; None: those of the cluster."""
    here = [each for each in rendered if each["metadata"].get("namespace") == namespace]
    bound = [(b["roleRef"]["kind"], b["roleRef"]["name"]) for b in here if "roleRef" in b]
    return {
        (resource, verb)
        for role in here
        if (role["kind"], role["metadata"]["name"]) in bound
        for rule in role["rules"]
        for resource in rule["resources"]
        for verb in rule["verbs"]
    }


def test_every_right_that_a_role_can_give_is_in_a_role():
    limited = objects(*LIMITED)
    assert {resource for resource, _ in rights(limited)} == WITHOUT_NAMESPACE
    for name in NAMES:
        assert rights(limited, name) == rights(objects(*ALL)) - rights(limited)
    more = rights(limited, NAMESPACE) - rights(objects(*ALL), NAMESPACE)
    assert more == {("pods", "list"), ("networkpolicies", "list")}


def test_webhooks_watches_and_connections_are_only_there():
    limited = objects(*LIMITED)
    by_name = {"key": "kubernetes.io/metadata.name", "operator": "In", "values": NAMES}
    webhooks = one("MutatingWebhookConfiguration", limited)["webhooks"]
    for each in (*webhooks, *one("NetworkPolicy", limited)["spec"]["egress"][-1]["to"]):
        assert each["namespaceSelector"] == {"matchExpressions": [by_name]}
    assert one("PodMonitor", limited)["spec"]["namespaceSelector"] == {"matchNames": NAMES}
    assert environment(limited)["SERVED_NAMESPACES"] == "shop,no"


def test_only_a_limited_install_refuses_hot_upgrades_in_the_words_that_the_plugin_knows():
    assert NOT_SERVED in str(objects(*LIMITED))
    assert NOT_SERVED not in str(objects(*ALL))


def test_the_operators_own_namespace_can_be_in_the_list():
    rendered = objects(f"namespaces={{{NAMESPACE}}}")
    assert len({(each["kind"], each["metadata"]["name"]) for each in rendered}) == len(rendered)


@pytest.mark.parametrize("value", ["shop", "{shop,shop}", "{team-*}", "{shop,}"])
def test_value_must_be_a_list_of_names(value):
    with pytest.raises(subprocess.CalledProcessError) as refused:
        render(f"namespaces={value}")
    assert "namespaces" in refused.value.stderr


@pytest.mark.parametrize("values", [ALL, LIMITED])
def test_aks_leaves_the_selectors_to_helm_also_before_the_first_list(values):
    found = [each for each in objects(*values) if each["kind"].endswith("WebhookConfiguration")]
    assert {each["metadata"]["annotations"]["admissions.enforcer/disabled"] for each in found} == {
        "true"
    }
