"""Decides whether a second process runs in a pod, and whether the pod shows signs that none should.

An app may have one identity for each pod, which two processes would share. room.py decides whether
there is memory and CPU for both.
"""

from collections.abc import Iterator

from hotupgrade_api.agent_messages import AgentStatus
from hotupgrade_api.launcher_status import LauncherStatus
from hotupgrade_api.pod_state import FINAL
from hotupgrade_operator.release.model.memory_headroom import live_processes
from hotupgrade_operator.release.model.observation import Observation, PodObservation

GOSSIP_PORT = 7946  # of hashicorp/memberlist
# A connection to one of these is a sign of such an identity, unlike one to a database, a cache or
# another HTTP service. The ports are the defaults of the products.
SERVICES = {
    "the service registry Consul": (8500, 8501),
    "the service registry Eureka": (8761,),
    "the service registry Nacos": (8848, 9848),
    "the coordination service etcd": (2379,),
    "the coordination service ZooKeeper": (2181, 2281),
    "a gossip cluster": (GOSSIP_PORT,),
    "an MQTT broker": (1883, 8883),
    "the broker ActiveMQ": (61616, 61617),  # with TLS, as in Amazon MQ
}
BY_PORT = {port: name for name, ports in SERVICES.items() for port in ports}
KUBERNETES = "the Kubernetes API"


def has_two_processes(pod: PodObservation) -> bool:
    """Returns False if the agent does not respond. Such an agent finishes upgrades by itself, so
    nothing waits for it."""
    return pod.agent is not None and reports_two_processes(pod.agent)


def reports_two_processes(agent: AgentStatus) -> bool:
    """Returns whether the agent reports two processes. A process that is about to start counts, and
    so does an old process until it is drained."""
    if agent.recovery or (agent.progress is not None and agent.progress.state not in FINAL):
        return True
    return agent.launcher is not None and len(live_processes(agent.launcher)) > 1


def identity_sign(seen: Observation) -> str:
    """Names a service that the app connects to, if that suggests one identity for each pod. The
    result is remembered until the spec is edited."""
    if not seen.spec.handoff.checks_overlap:
        return ""
    found = (sign for pod in seen.pods if pod.launcher for sign in identity_signs(pod.launcher))
    is_same_spec = seen.memory.observed_generation == seen.generation
    return next(found, seen.memory.identity_sign if is_same_spec else "")


def identity_signs(launcher: LauncherStatus) -> Iterator[str]:
    for each in live_processes(launcher):
        # Every member of a gossip cluster listens on this port. That identifies a member even if
        # its short connections to the others were not seen.
        gossips = any(socket.has_port(GOSSIP_PORT) for socket in each.sockets)
        ports = [*each.connects_to, *([GOSSIP_PORT] if gossips else [])]
        yield from (f"port {p}, that of {BY_PORT[p]}" for p in ports if p in BY_PORT)
        if each.calls_kubernetes:
            yield KUBERNETES


def keeps_connections(launcher: LauncherStatus | None) -> bool:
    """Returns whether the app was seen with open connections to other services, such as a pool."""
    return launcher is not None and any(each.outgoing for each in launcher.generations)
