"""What a scrape of a real agent tells of the processes in its pod, while an old one drains."""

import socket
import urllib.request
from pathlib import Path

from prometheus_client.parser import text_string_to_metric_families

from tests.functional.agent.agent_process import Pod
from tests.functional.launcher_process import free_port, go_server, listens, until

PROCESS = "hotupgrade_agent_process_"


def scraped(pod: Pod) -> dict[tuple[str, str], float]:
    """Samples of process generations, by their metric and generation."""
    url = f"http://127.0.0.1:{pod.metrics_port}/metrics"
    with urllib.request.urlopen(url, timeout=20) as answer:
        text = answer.read().decode()
    return {
        (sample.name.removeprefix(PROCESS), sample.labels["generation"]): sample.value
        for family in text_string_to_metric_families(text)
        for sample in family.samples
        if "generation" in sample.labels
    }


def test_process_that_drains_is_told_until_it_is_gone(tmp_path: Path) -> None:
    port = free_port()
    command = [str(go_server("v1")), f"127.0.0.1:{port}"]
    with Pod(tmp_path, command) as pod:
        until("it listens", lambda: listens("127.0.0.1", port))
        with socket.create_connection(("127.0.0.1", port)) as kept:
            until("one process", lambda: scraped(pod).get(("established_connections", "1")) == 1)
            upgrade = ("upgrade", "--rollback-window", "0s", "--lame-duck", "60s")
            pod.launcher.must(*upgrade, "--exec", str(go_server("v2")))
            until("the drain", lambda: pod.launcher.states() == ["draining", "serving"])
            seen = scraped(pod)
            assert seen["established_connections", "1"] == 1
            assert seen["established_connections", "2"] == 0
            assert (seen["weight_ratio", "1"], seen["weight_ratio", "2"]) == (0, 1)
            assert seen["resident_memory_bytes", "1"] > 0
            assert ("cpu_seconds_total", "2") in seen
            kept.sendall(b"GET / HTTP/1.0\r\n\r\n")
            assert kept.makefile().read().endswith("v1\n")
        until("its end", lambda: {generation for _, generation in scraped(pod)} == {"2"})
