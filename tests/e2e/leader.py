"""Finds and kills the replica of the operator that leads."""

from tests.e2e.cluster import Cluster
from tests.e2e.namespace import OPERATOR_NAMESPACE
from tests.e2e.node import processes_of
from tests.e2e.pod import Pod

LEASE = "hotupgrade-operator"
PROGRAM = "hotupgrade-operator"


def leader(cluster: Cluster) -> Pod | None:
    """The pod that holds the Lease, if it exists."""
    lease = cluster.get("lease", OPERATOR_NAMESPACE, LEASE) or {}
    name = lease.get("spec", {}).get("holderIdentity") or ""
    raw = cluster.get("pod", OPERATOR_NAMESPACE, name) if name else None
    return Pod.of(raw) if raw else None


def kill_leader(cluster: Cluster) -> int:
    """Kills the leader. Returns how many processes it had."""
    found = leader(cluster)
    killed = processes_of(found.uid, PROGRAM) if found else []
    for process in killed:
        process.kill()
    return len(killed)
