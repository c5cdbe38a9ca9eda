"""Where a pod's agent is called."""

import msgspec
import pytest

from hotupgrade_operator.objects.pod import Pod

OTHERS = {"name": "web", "ports": [{"name": "hotupgrade", "containerPort": 80}]}
AGENT = {
    "name": "hotupgrade-agent",
    "ports": [
        {"name": "hu-metrics", "containerPort": 9541},
        {"name": "hotupgrade", "containerPort": 9540},
    ],
}


@pytest.mark.parametrize(
    ("ip", "address"), [("10.0.0.1", "10.0.0.1:9540"), ("fd00::1", "[fd00::1]:9540")]
)
def test_port_is_the_one_that_the_agents_container_declares(ip: str, address: str) -> None:
    raw = {
        "metadata": {},
        "spec": {"initContainers": [OTHERS, AGENT], "containers": [OTHERS]},
        "status": {"podIP": ip},
    }
    assert msgspec.convert(raw, Pod).agent_address == address
