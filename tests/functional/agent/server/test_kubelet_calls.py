"""The agent notices when the kubelet's calls end."""

import asyncio
import urllib.request

from hotupgrade_agent.server.kubelet_calls import KubeletCalls
from hotupgrade_api import pod_layout as layout
from tests.functional.agent.agent_process import Pod
from tests.functional.launcher_process import free_port, go_server, until


def test_pod_is_unreachable_from_missing_calls_until_the_next_one_also_across_a_crash(tmp_path):
    with Pod(tmp_path, [str(go_server("v1")), f"127.0.0.1:{free_port()}"]) as pod:
        url = f"http://127.0.0.1:{pod.metrics_port}{layout.KUBELET_CALL_PATH}"
        call = urllib.request.Request(url, headers={"User-Agent": "kube-probe/1.37"})
        file = pod.launcher.socket.with_name(layout.UNREACHABLE_FILE)
        urllib.request.urlopen(call, timeout=30).close()
        until("the file", file.exists)
        before = pod.python()
        pod.kill_python()
        until("the next agent", lambda: pod.python() not in ([], before) and pod.reachable())
        urllib.request.urlopen(url, timeout=30).close()  # not the kubelet
        assert file.exists()
        urllib.request.urlopen(call, timeout=30).close()
        assert not file.exists()


async def is_unreachable_after_silence(folder, was_called, is_ending):
    calls = KubeletCalls(folder, period=0)
    if was_called:
        calls.note_call()
    if is_ending:
        (folder / layout.ENDING_FILE).touch()
    for _ in range(20):
        await asyncio.sleep(0)
    return (folder / layout.UNREACHABLE_FILE).exists()


def test_silence_counts_neither_before_the_first_call_nor_in_a_pod_that_terminates(tmp_path):
    cases = ((False, False), (True, True), (True, False))
    found = [asyncio.run(is_unreachable_after_silence(tmp_path, *each)) for each in cases]
    assert found == [False, False, True]
