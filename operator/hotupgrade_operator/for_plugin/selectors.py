"""The selectors of NetworkPolicies and of Istio that concern an app."""

from collections.abc import Iterator, Sequence

import msgspec
from msgspec.structs import replace

from hotupgrade_api.pod_layout import AGENT_PORT, AGENT_PORT_NAME, METRICS_PORT, METRICS_PORT_NAME
from hotupgrade_operator.features.network_policies.own_policies import owner_of
from hotupgrade_operator.features.network_policies.types import (
    POLICIES,
    Direction,
    EgressRule,
    IngressRule,
    Policy,
)
from hotupgrade_operator.features.routes.istio.types import DESTINATION_RULES
from hotupgrade_operator.objects.kube.label_selections import Labels, NetworkPolicy, Selection

AGENT_PORTS = (AGENT_PORT, AGENT_PORT_NAME, METRICS_PORT, METRICS_PORT_NAME)


def policy_selections(
    policies: Sequence[Policy], namespace: str, namespace_labels: Labels, plain: Labels
) -> Iterator[Selection]:
    """Leaves out what only an agent needs: the operator's policies, and rules for the agent's
    ports. plain: the labels of a pod without an agent."""
    of_users = [each for each in policies if not owner_of(each.metadata.labels)]
    stays_isolated = any(each.isolates(namespace, plain, Direction.INGRESS) for each in of_users)
    for policy in of_users:
        ingress = tuple(rule for rule in policy.spec.ingress if not _is_for_agent(rule))
        egress = tuple(rule for rule in policy.spec.egress if not _is_for_agent(rule))
        # The policy that `enable` prints allows the app nothing, and another one isolates it.
        allows_nothing = not ingress and policy.directions == (Direction.INGRESS,)
        selects_plain = policy.isolates(namespace, plain, Direction.INGRESS)
        if allows_nothing and stays_isolated and not selects_plain:
            continue
        rest = replace(policy, spec=replace(policy.spec, ingress=ingress, egress=egress))
        read = msgspec.convert(msgspec.to_builtins(rest), NetworkPolicy)
        yield from read.selections(namespace, namespace_labels)


def _is_for_agent(rule: IngressRule | EgressRule) -> bool:
    """A rule without ports is for all of them."""
    return bool(rule.ports) and all(p.port in AGENT_PORTS and not p.end_port for p in rule.ports)
