"""Pure: the ruleset for nft(8) that enforces all NetworkPolicies, for the cluster's IP version.

An isolated pod has a chain for each isolated direction, which returns for allowed connections and
refuses the others at its end. A connection between two pods passes the chains of both, because
br_netfilter applies the rules of the IP layer to bridged packets.
"""

from collections.abc import Iterator

from tests.cluster.enforcer.state import Object, Pod, State, selects
from tests.cluster.layout import IPV6

IP = "ip6" if IPV6 else "ip"
TABLE = "network-policies"
INGRESS, EGRESS = "Ingress", "Egress"
# Reject, as some plugins do, so that tests need not wait for a timeout.
REFUSE = ("meta l4proto tcp reject with tcp reset", "reject with icmpx admin-prohibited")
# No chain filters connections from the node, because a kubelet must always reach its pods.
HOOKS = """\
  chain forward {{
    type filter hook forward priority filter; policy accept;
    ct state established,related accept
    icmpv6 type {{ nd-neighbor-solicit, nd-neighbor-advert }} accept
    {ip} saddr vmap {{ {egress} }}
    {ip} daddr vmap {{ {ingress} }}
  }}
  chain input {{
    type filter hook input priority filter; policy accept;
    ct state established,related accept
    icmpv6 type {{ nd-neighbor-solicit, nd-neighbor-advert }} accept
    {ip} saddr vmap {{ {egress} }}
  }}
"""
NO_ADDRESS = f"{'::' if IPV6 else '0.0.0.0'} : continue"  # a map must not be empty


def ruleset(state: State) -> str:
    """Replaces the previous table in one transaction."""
    chains = {
        (pod.address, direction): list(_chain(pod, direction, selecting, state))
        for pod in state.pods
        for direction in (EGRESS, INGRESS)
        if (selecting := _isolating(pod, direction, state))
    }
    text = "".join(
        _render(_name(direction, address), rules) for (address, direction), rules in chains.items()
    )
    maps = {
        direction: ", ".join(
            f"{address} : jump {_name(direction, address)}"
            for address, found in chains
            if found == direction
        )
        for direction in (EGRESS, INGRESS)
    }
    egress, ingress = (maps[direction] or NO_ADDRESS for direction in (EGRESS, INGRESS))
    hooks = HOOKS.format(ip=IP, egress=egress, ingress=ingress)
    head = f"add table inet {TABLE}\ndelete table inet {TABLE}\n"
    return f"{head}table inet {TABLE} {{\n{text}{hooks}}}\n"


def _render(name: str, rules: list[str]) -> str:
    return f"  chain {name} {{\n" + "".join(f"    {rule}\n" for rule in rules) + "  }\n"


def _name(direction: str, address: str) -> str:
    return f"{direction.lower()}-{address.replace('.', '-').replace(':', '-')}"


def _isolating(pod: Pod, direction: str, state: State) -> list[Object]:
    return [
        policy
        for policy in state.policies
        if policy["metadata"]["namespace"] == pod.namespace
        and selects(policy["spec"].get("podSelector", {}), pod.labels)
        and direction in policy["spec"]["policyTypes"]  # the API server fills it in
    ]


def _chain(pod: Pod, direction: str, selecting: list[Object], state: State) -> Iterator[str]:
    other = "daddr" if direction == EGRESS else "saddr"
    yield f"{IP} {other} {pod.address} return"  # a pod can always reach itself
    for policy in selecting:
        for rule in policy["spec"].get(direction.lower(), []):
            peers = rule.get("to" if direction == EGRESS else "from", [])
            for match, remote in _peers(peers, policy["metadata"]["namespace"], other, state):
                destination = remote if direction == EGRESS else pod
                for port in _ports(rule.get("ports", []), destination):
                    yield " ".join(part for part in (match, port, "return") if part)
    yield from REFUSE


def _peers(
    peers: list[Object], namespace: str, other: str, state: State
) -> Iterator[tuple[str, Pod | None]]:
    """A match for each peer, with its pod. A rule without peers matches all addresses and pods."""
    if not peers:
        yield "", None
        for pod in state.pods:
            yield f"{IP} {other} {pod.address}", pod
    for peer in peers:
        if block := peer.get("ipBlock"):
            match = f"{IP} {other} {block['cidr']}"
            if excluded := block.get("except"):
                match += f" {IP} {other} != {{ {', '.join(excluded)} }}"
            yield match, None
            continue
        for pod in state.pods:
            if _is_peer(peer, pod, namespace, state):
                yield f"{IP} {other} {pod.address}", pod


def _is_peer(peer: Object, pod: Pod, namespace: str, state: State) -> bool:
    if "namespaceSelector" in peer:
        selected = selects(peer["namespaceSelector"], state.namespaces.get(pod.namespace, {}))
    else:
        selected = pod.namespace == namespace
    return selected and selects(peer.get("podSelector", {}), pod.labels)


def _ports(ports: list[Object], destination: Pod | None) -> Iterator[str]:
    """A match for each port, or an empty one for all. The destination's containers define names."""
    if not ports:
        yield ""
    for port in ports:
        protocol, wanted = port.get("protocol", "TCP"), port.get("port")
        layer = protocol.lower()
        if wanted is None:
            yield f"meta l4proto {layer}"
        elif isinstance(wanted, int):
            last = f"-{port['endPort']}" if "endPort" in port else ""
            yield f"{layer} dport {wanted}{last}"
        elif destination is not None:
            for name, its_protocol, number in destination.ports:
                if (name, its_protocol) == (wanted, protocol):
                    yield f"{layer} dport {number}"
