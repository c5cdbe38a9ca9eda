"""In a pod with an IPv6 address, the kubelet's probes reach only sockets for IPv6."""

import socket

import pytest

from hotupgrade_agent.probe.probe import probe
from hotupgrade_api.health import Health, TcpSocket
from hotupgrade_api.launcher_status import ProcessGeneration, ProcessState, SocketStatus


def process(port: int, *hosts: str) -> ProcessGeneration:
    sockets = [SocketStatus(address=f"{host}:{port}") for host in hosts]
    return ProcessGeneration(number=1, state=ProcessState.LISTENING, sockets=sockets)


@pytest.mark.parametrize(
    ("pod_ip", "as_kubelet", "is_healthy"),
    [("fd00::7", True, False), ("fd00::7", False, True), ("10.0.0.7", True, True)],
)
async def test_version_that_listens_only_for_ipv4(pod_ip, as_kubelet, is_healthy):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        health = Health(tcp_socket=TcpSocket(port=port), timeout_seconds=30)
        found = await probe(health, process(port, "0.0.0.0"), pod_ip, as_kubelet=as_kubelet)
    assert found.healthy == is_healthy
    assert is_healthy or f"port {port} only for IPv4" in found.problem


@pytest.mark.parametrize(
    ("pod_ip", "host", "family"),
    [("fd00::7", "::1", socket.AF_INET6), ("10.0.0.7", "127.0.0.1", socket.AF_INET)],
)
@pytest.mark.parametrize("hosts", [("0.0.0.0", "[::]"), ("[::]", "0.0.0.0")])
async def test_socket_of_the_pods_family_is_probed(pod_ip, host, family, hosts):
    """nginx has one for each family, and they may have different configurations."""
    with socket.create_server((host, 0), family=family) as listener:
        port = listener.getsockname()[1]
        health = Health(tcp_socket=TcpSocket(port=port), timeout_seconds=30)
        assert (await probe(health, process(port, *hosts), pod_ip, as_kubelet=True)).healthy
