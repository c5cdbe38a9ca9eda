"""Decides which NetworkPolicies the operator creates with spec.networkPolicy.mode Manage.

A pod that a policy selects may only use connections that some policy allows. So a policy of the
operator alone would cut the app off. Each therefore extends one policy of the user: it selects only
pods that this policy selects, and is owned by it. Kubernetes deletes both together, even if no
operator runs.
"""

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime

import msgspec

from hotupgrade_api import network_policy, resource
from hotupgrade_api.artifact import IMAGE_REVISION, Artifact
from hotupgrade_api.network_policy import NetworkPolicy, NetworkPolicyMode
from hotupgrade_api.revision import program_of
from hotupgrade_api.spec import NewPodsRevision
from hotupgrade_operator.features.network_policies.connections import Decisions
from hotupgrade_operator.features.network_policies.paths import DNS_PORTS, NetworkView
from hotupgrade_operator.features.network_policies.types import (
    API_VERSION,
    KIND,
    Direction,
    EgressRule,
    IngressRule,
    IPBlock,
    Metadata,
    OwnerReference,
    Peer,
    Policy,
    Port,
    Spec,
)
from hotupgrade_operator.objects.kube.labels import LabelSelector
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.release.model.actions import Enlarge, StartUpgrade
from hotupgrade_operator.release.model.resolution import BadSource, CheckingSource
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.rollout_state import UNFETCHED, RolloutState
from hotupgrade_operator.release.rollout.decision import Goal
from hotupgrade_operator.release.rollout.plan import Plan

MANAGED_BY = "app.kubernetes.io/managed-by"
MANAGER = "hotupgrade"
PROPAGATION_SECONDS = 10
NAME_LENGTH = 200  # of the HotUpgrade's name; the policy's name may have 253 characters


def owner_of(labels: Mapping[str, str]) -> str:
    """Returns the HotUpgrade for which the operator created a policy with these labels, or ""."""
    return labels.get(resource.LABEL_NAME, "") if labels.get(MANAGED_BY) == MANAGER else ""


def is_own(policy: Policy, hot_upgrade: str) -> bool:
    return owner_of(policy.metadata.labels) == hot_upgrade


def desired_policies(
    hot_upgrade: str,
    network: NetworkPolicy,
    view: NetworkView,
    fetching: frozenset[str],
    operator: Peer,
) -> tuple[Policy, ...]:
    """`fetching` names the pods that fetch or are about to. `operator` selects the operator."""
    if network.mode is not NetworkPolicyMode.MANAGE:
        return ()
    agents = tuple(Port(port=port) for port in sorted(set(view.agent_ports.values())))
    # No peer selects an operator in its node's network everywhere: with Cilium, a block of
    # addresses matches no node. The agent accepts only the operator's certificate.
    peers = () if view.operator.is_node else (operator,)
    ingress = Spec(
        ingress=(IngressRule(peers=peers, ports=agents),),
        policy_types=(Direction.INGRESS,),
    )
    egress = Spec(egress=tuple(_egress(network, view)), policy_types=(Direction.EGRESS,))
    decisions = Decisions(view.policies)
    without_agent = [pod for pod in view.pods if not view.agent_path(pod).is_open(decisions)]
    policies = [
        _build_extension(policy, hot_upgrade, ingress)
        for policy in _selecting_policies(view, without_agent, Direction.INGRESS)
    ]
    if egress.egress:
        without_host = [p for p in view.pods if p in fetching and not view.can_fetch(p, decisions)]
        policies += [
            _build_extension(policy, hot_upgrade, egress)
            for policy in _selecting_policies(view, without_host, Direction.EGRESS)
        ]
    return tuple(policies)


def is_still_propagating(existing: Sequence[Policy], own: Sequence[Policy], now: datetime) -> bool:
    """Returns whether one of the `own` policies for egress is so new that the network plugin may
    not apply it yet. No API tells when it does."""
    created = {policy.metadata.name: policy.metadata.creation_timestamp for policy in existing}
    times = (created.get(policy.metadata.name) for policy in own if policy.spec.egress)
    return any(not time or seconds_since(time, now) < PROPAGATION_SECONDS for time in times)


def _egress(network: NetworkPolicy, view: NetworkView) -> Iterator[EgressRule]:
    if view.host is not None and not view.host.address:
        yield EgressRule(ports=tuple(Port(p, port) for port in DNS_PORTS for p in ("UDP", "TCP")))
    if view.to_source is not None:
        yield view.to_source
    for rule in network.egress:
        ports = tuple(Port(port.protocol, port.port) for port in rule.ports)
        yield EgressRule(peers=(_peer(rule),), ports=ports)


def _peer(rule: network_policy.EgressRule) -> Peer:
    """Without namespaceLabels, podLabels select in the HotUpgrade's namespace."""
    if rule.cidr:
        return Peer(ip_block=IPBlock(rule.cidr))
    return Peer(
        pod_selector=LabelSelector(rule.pod_labels) if rule.pod_labels else None,
        namespace_selector=LabelSelector(rule.namespace_labels) if rule.namespace_labels else None,
    )


def _selecting_policies(view: NetworkView, pods: list[str], direction: Direction) -> list[Policy]:
    """Returns every policy that selects one of the pods. Each is extended, because any of them may
    be deleted."""
    found = {p.metadata.uid: p for pod in pods for p in view.isolating(pod, direction)}
    return list(found.values())


def _build_extension(policy: Policy, hot_upgrade: str, rules: Spec) -> Policy:
    """Builds the operator's policy that adds rules to this one. Its name has a hash of its content,
    so changed rules make a new policy, which exists before the old one is deleted."""
    selector = policy.spec.pod_selector
    selector = msgspec.structs.replace(
        selector, match_labels={**selector.match_labels, resource.LABEL_NAME: hot_upgrade}
    )
    spec = msgspec.structs.replace(rules, pod_selector=selector)
    owner = OwnerReference(API_VERSION, KIND, policy.metadata.name, policy.metadata.uid)
    content = msgspec.json.encode((spec, owner), order="sorted")
    digest = hashlib.sha256(content).hexdigest()[:10]
    direction = spec.policy_types[0].lower()
    return Policy(
        Metadata(
            namespace=policy.metadata.namespace,
            name=f"hotupgrade-{hot_upgrade[:NAME_LENGTH]}-{direction}-{digest}",
            labels={MANAGED_BY: MANAGER, resource.LABEL_NAME: hot_upgrade},
            owner_references=(owner,),
        ),
        spec,
    )


def effective_rules(wanted: Wanted) -> NetworkPolicy:
    """Returns the accepted spec's rules. While a new source is checked, the new spec's rules are
    added, because the check may need them before that spec can be accepted."""
    accepted, present = wanted.spec.network_policy, wanted.seen.spec.network_policy
    if not isinstance(wanted.resolution, CheckingSource | BadSource):
        return accepted
    added = [rule for rule in present.egress if rule not in accepted.egress]
    return msgspec.structs.replace(present, egress=[*accepted.egress, *added])


def fetched_artifact(wanted: Wanted, plan: Plan) -> Artifact | None:
    """Returns the artifact whose server must be reached now. An upgrade comes before a check."""
    checks = () if _fetching_for_upgrade(plan) else wanted.source_checks
    return checks[-1].files if checks else plan.target.artifact


def fetching_pods(wanted: Wanted, plan: Plan, booting: frozenset[str]) -> frozenset[str]:
    """Finds the pods that fetch an artifact or are about to. Only these need a rule for egress.
    `booting` names the new pods that may be fetching their first version."""
    checking = {each.pod.name for each in wanted.source_checks}
    latest = wanted.spec.new_pods.revision is NewPodsRevision.LATEST
    revisions = (wanted.seen.status.stable_revision, wanted.seen.status.fallback_revision)
    booted = set(map(program_of, revisions)) - {IMAGE_REVISION, ""}
    boots = bool(booted) or (latest and wanted.spec.artifact is not None)
    return _fetching_for_upgrade(plan) | checking | (booting if boots else frozenset())


def starting_pods(plan: Plan) -> frozenset[str]:
    """Returns the pods whose upgrade may have to wait for the network. A rollback never waits,
    because the pod still has the artifact of the version before."""
    return _starting_to_fetch(plan) if plan.goal is Goal.UPGRADE else frozenset()


def _fetching_for_upgrade(plan: Plan) -> frozenset[str]:
    """Returns the pods that fetch for an upgrade, or are about to."""
    moving = (
        pod
        for pod, found in plan.rollout_states
        if found in (RolloutState.RUNNING, RolloutState.OTHER)
    )
    fetching = (pod.name for pod in moving if pod.progress and pod.progress.state in UNFETCHED)
    return _starting_to_fetch(plan).union(fetching)


def _starting_to_fetch(plan: Plan) -> frozenset[str]:
    return frozenset(
        action.pod.name
        for action in plan.actions
        if isinstance(action, StartUpgrade | Enlarge) and action.target.artifact is not None
    )
