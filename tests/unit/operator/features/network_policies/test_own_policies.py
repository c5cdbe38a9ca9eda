"""The NetworkPolicies that the operator creates in mode Manage."""

from dataclasses import replace
from typing import Any

import msgspec
import pytest

from hotupgrade_api.artifact_host import Host
from hotupgrade_api.network_policy import EgressPort, EgressRule, NetworkPolicy, NetworkPolicyMode
from hotupgrade_operator.features.network_policies.connections import (
    Allowed,
    Connection,
    Decisions,
    Endpoint,
    PodEndpoint,
)
from hotupgrade_operator.features.network_policies.own_policies import desired_policies, is_own
from hotupgrade_operator.features.network_policies.paths import NetworkView
from hotupgrade_operator.features.network_policies.types import Direction, Peer, Policy
from hotupgrade_operator.objects.kube.labels import LabelSelector

NAMED, ADDRESS = Host("a.example.com", 443), Host("10.9.0.1", 8080)
SYSTEM = {"kubernetes.io/metadata.name": "system"}
OPERATOR = Endpoint("10.0.1.1", PodEndpoint("system", {"part": "operator"}, SYSTEM))
PEER = Peer(
    namespace_selector=LabelSelector(SYSTEM), pod_selector=LabelSelector({"part": "operator"})
)
RULE = EgressRule(cidr="10.9.0.0/16", ports=[EgressPort(port=8080)])
ALL = frozenset({"web-1", "web-2"})
MANAGE = NetworkPolicyMode.MANAGE


def pod(address: str, **labels: str) -> Endpoint:
    return Endpoint(address, PodEndpoint("app", {"hotupgrade.io/name": "web", **labels}, {}))


def policy(name: str, **spec: Any) -> Policy:
    raw = {
        "metadata": {"namespace": "app", "name": name, "uid": f"uid-{name}"},
        "spec": {"podSelector": {}, **spec},
    }
    return msgspec.convert(raw, Policy)


DENY_IN = policy("deny-in", policyTypes=["Ingress"])
DENY_OUT = policy("deny-out", policyTypes=["Egress"])
ONE = {"matchLabels": {"canary": "yes"}}
VIEW = NetworkView(
    pods={"web-1": pod("10.0.0.1", canary="yes"), "web-2": pod("10.0.0.2")},
    operator=OPERATOR,
    agent_ports={"web-1": 9440, "web-2": 9540},
    host=ADDRESS,
    source=Endpoint("10.9.0.1"),
)


def ours(
    *policies: Policy,
    fetching: frozenset[str] = ALL,
    mode: NetworkPolicyMode = MANAGE,
    host: Host = ADDRESS,
) -> tuple[Policy, ...]:
    asked = NetworkPolicy(mode=mode, egress=[RULE])
    return desired_policies(
        "web", asked, replace(VIEW, policies=policies, host=host), fetching, PEER
    )


def directions(policies: tuple[Policy, ...]) -> list[Direction]:
    return [d for p in policies for d in p.directions]


@pytest.mark.parametrize("mode", [NetworkPolicyMode.VERIFY, NetworkPolicyMode.IGNORE])
def test_other_modes_create_no_policies(mode: NetworkPolicyMode) -> None:
    assert ours(DENY_IN, DENY_OUT, mode=mode) == ()


def test_no_policy_is_created_if_none_selects_the_pods() -> None:
    assert ours() == ()
    assert ours(policy("others", podSelector={"matchLabels": {"app": "db"}})) == ()


def test_ingress_is_always_allowed_and_egress_while_a_pod_fetches() -> None:
    assert directions(ours(DENY_IN, DENY_OUT)) == [Direction.INGRESS, Direction.EGRESS]
    assert directions(ours(DENY_IN, DENY_OUT, fetching=frozenset())) == [Direction.INGRESS]


def test_allowed_path_needs_no_policy() -> None:
    allow_in = policy("in", policyTypes=["Ingress"], ingress=[{}])
    allow_out = policy("out", policyTypes=["Egress"], egress=[{}])
    assert ours(DENY_IN, allow_in, DENY_OUT, allow_out) == ()


def test_own_policy_selects_only_pods_of_the_policy_that_it_extends() -> None:
    (made,) = ours(policy("canary", podSelector=ONE, policyTypes=["Ingress"]))
    assert made.spec.pod_selector.match_labels == {"canary": "yes", "hotupgrade.io/name": "web"}
    web_2 = VIEW.pods["web-2"].pod
    assert web_2 is not None
    assert not made.isolates("app", web_2.labels, Direction.INGRESS)


def test_own_policy_is_owned_by_the_policy_that_it_extends() -> None:
    made = ours(DENY_IN, policy("more", policyTypes=["Ingress"]))
    owners = [[o.name for o in p.metadata.owner_references] for p in made]
    assert owners == [["deny-in"], ["more"]]
    assert all(is_own(p, "web") and not is_own(p, "other") for p in made)


def test_own_policies_allow_only_the_needed_paths() -> None:
    made = ours(DENY_IN, DENY_OUT)
    view = replace(VIEW, policies=(DENY_IN, DENY_OUT, *made))
    decisions = Decisions(view.policies)
    for name, end in VIEW.pods.items():
        assert view.agent_path(name).decide(decisions).allowed is Allowed.YES
        assert [p.decide(decisions).allowed for p in view.fetch_paths(name)] == [Allowed.YES]
        stranger = Endpoint("10.0.2.2", PodEndpoint("app", {}, {}))
        assert decisions.decide(Connection(stranger, end, 9440)).allowed is Allowed.NO
        assert decisions.decide(Connection(OPERATOR, end, 8080)).allowed is Allowed.NO
        assert decisions.decide(Connection(end, Endpoint("10.9.0.1"), 22)).allowed is Allowed.NO


@pytest.mark.parametrize("rules", [[], [{"from": [{"ipBlock": {"cidr": "192.0.2.0/24"}}]}]])
def test_operator_in_the_host_network_gets_a_rule_that_needs_no_address(rules) -> None:
    """With Cilium, a block of addresses matches no node. That also applies to the user's block."""
    users = policy("users", policyTypes=["Ingress"], ingress=rules)
    operator = Endpoint("192.0.2.7", is_node=True)
    view = replace(VIEW, policies=(users,), operator=operator)
    (made,) = desired_policies("web", NetworkPolicy(mode=MANAGE), view, ALL, PEER)
    assert [rule.peers for rule in made.spec.ingress] == [()]
    assert view.agent_path("web-1").is_open(Decisions((users, made)))
    to_app = Connection(operator, VIEW.pods["web-1"], 8080)
    assert Decisions((made,)).decide(to_app).allowed is Allowed.NO


def test_dns_is_allowed_only_if_the_host_is_a_name() -> None:
    (by_name,) = ours(DENY_OUT, host=NAMED)
    ports = [(p.protocol, p.port) for rule in by_name.spec.egress for p in rule.ports]
    assert ports[-1] == ("TCP", 8080)
    dns = {(protocol, port) for port in (53, 5353, 8053) for protocol in ("UDP", "TCP")}
    assert set(ports[:-1]) == dns
    (by_address,) = ours(DENY_OUT)
    assert [p.port for rule in by_address.spec.egress for p in rule.ports] == [8080]


@pytest.mark.parametrize(
    ("rule", "peer"),
    [
        ({"cidr": "10.9.0.0/16"}, {"ipBlock": {"cidr": "10.9.0.0/16"}}),
        ({"podLabels": {"a": "b"}}, {"podSelector": {"matchLabels": {"a": "b"}}}),
        ({"namespaceLabels": {"a": "b"}}, {"namespaceSelector": {"matchLabels": {"a": "b"}}}),
        (
            {"namespaceLabels": {"a": "b"}, "podLabels": {"c": "d"}},
            {
                "namespaceSelector": {"matchLabels": {"a": "b"}},
                "podSelector": {"matchLabels": {"c": "d"}},
            },
        ),
    ],
)
def test_egress_rules_of_the_spec_become_peers(rule: Any, peer: Any) -> None:
    raw = {"mode": "Manage", "egress": [{**rule, "ports": [{"port": 1}]}]}
    asked = msgspec.convert(raw, NetworkPolicy)
    (made,) = desired_policies("web", asked, replace(VIEW, policies=(DENY_OUT,)), ALL, PEER)
    written = msgspec.json.decode(msgspec.json.encode(made.spec))
    assert written["egress"] == [{"to": [peer], "ports": [{"port": 1}]}]


def test_name_depends_on_the_content() -> None:
    (before,), (after,) = ours(DENY_OUT), ours(DENY_OUT, host=NAMED)
    assert before.metadata.name != after.metadata.name
    assert ours(DENY_OUT) == (before,)
