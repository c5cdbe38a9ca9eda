"""Strangers who connect to the agent and say nothing do not keep others out."""

import socket
import urllib.request
from contextlib import ExitStack

from tests.functional.agent.app_pod import AppPod
from tests.functional.network.tls import is_open

IDLE = 200


def test_agent_answers_on_both_ports_and_keeps_few_idle_connections(pod: AppPod) -> None:
    before = pod.python()
    with ExitStack() as stack:
        ports = (pod.port, pod.metrics_port) * IDLE
        idle = [stack.enter_context(socket.create_connection(("127.0.0.1", p))) for p in ports]
        for connection in idle:
            connection.setblocking(False)
        assert pod.reachable()
        url = f"http://127.0.0.1:{pod.metrics_port}/healthz"
        with urllib.request.urlopen(url, timeout=30) as answer:
            assert answer.status == 200
        # It has accepted all of them by now, because these two came later.
        assert sum(map(is_open, idle)) < IDLE // 2
    assert pod.python() == before
