"""In a pod with a keeper, the app's postStart hook runs once for each process."""

import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from hotupgrade_api import pod_layout as layout
from tests.functional.launcher.gap.stop_first import answer
from tests.functional.launcher.kept_pod import CLIENT, Pod, started
from tests.functional.launcher_process import DEADLINE_SECONDS, launcher_binary, until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make the namespaces")

# It calls the app once, without a second try. Then it ends with the code in the file `code`.
HOOK = """
import os, pathlib, socket, sys, time
sys.stdin.read()
port = int(pathlib.Path("port").read_text())
with socket.create_connection(("127.0.0.1", port)) as app:
    app.sendall(b"?")
    with open("report.log", "a") as log:
        print("hook got", app.recv(99).decode().split()[0], file=log)
for _ in range(6000):
    if os.path.islink("code"):
        print("no model")
        sys.exit(int(os.readlink("code")))
    time.sleep(0.01)
"""
ENV = {layout.ENV_POST_START: json.dumps(["/usr/bin/python3", "-c", HOOK])}


@pytest.fixture
def p(folder: Path) -> Iterator[Pod]:
    with started(folder, **ENV) as made:
        (folder / "port").write_text(str(made.db.port))
        yield made


def end_hooks(p: Pod, code: int) -> None:
    (p.app.folder / "code").unlink(missing_ok=True)
    (p.app.folder / "code").symlink_to(str(code))


def hooks(p: Pod) -> list[str]:
    return [step.removeprefix("hook got ") for step in p.db.steps() if step.startswith("hook")]


def as_kubelet(p: Pod) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [launcher_binary(), "hook", "--post-start", "--socket", p.app.socket],
        env={**ENV, layout.ENV_STORE: str(p.app.folder / "store")},
        cwd=p.app.folder,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=DEADLINE_SECONDS,
        check=False,
    )


def until_hook_has_ended(p: Pod) -> None:
    p.app.wait_for("the hook's end", lambda status: not status["upgrade"].get("hookRuns"))


@pytest.mark.parametrize("code", [0, 7])
def test_kubelet_runs_it_for_a_process_that_starts_with_its_container(p: Pod, code: int) -> None:
    end_hooks(p, code)
    ran = as_kubelet(p)
    assert (ran.returncode, ran.stdout, hooks(p)) == (code, "no model\n", ["v1"])


def test_launcher_runs_it_in_a_gap_and_the_kubelet_does_not_wait(p: Pod) -> None:
    p.keep("v2")
    p.stop()
    client = p.db.ask()
    p.take("v2")
    assert as_kubelet(p).returncode == 0
    until("the hook's call", lambda: hooks(p))
    assert p.agent.reaches("listening")["upgrade"]["hookRuns"]
    end_hooks(p, 0)
    until_hook_has_ended(p)
    assert p.finish("v2")["waited"] == 1
    assert as_kubelet(p).returncode == 0  # a late call does not repeat it
    assert (answer(client), hooks(p)) == (f"v2 {CLIENT}", ["LOADING"])


def test_liveness_probe_is_sent_only_after_it(p: Pod) -> None:
    store = p.app.folder / "store"
    (store / "gap.json").write_text('{"startSeconds": 0}')
    gate = [launcher_binary(), "gate", "liveness", f"--socket={p.app.socket}", "--", "/bin/false"]
    p.agent.start("v2")
    until("the hook's call", lambda: hooks(p))
    assert subprocess.call(gate, env={layout.ENV_STORE: str(store)}) == 0
    end_hooks(p, 0)
    until_hook_has_ended(p)
    assert subprocess.call(gate, env={layout.ENV_STORE: str(store)}) == 1


def test_open_port_stays_closed_until_it_has_succeeded(p: Pod) -> None:
    p.agent.start("v2", openPorts=[p.db.port])
    until("the hook's call", lambda: hooks(p))
    early = p.db.ask()
    end_hooks(p, 0)
    until_hook_has_ended(p)
    assert answer(p.db.ask()) == f"LOADING {CLIENT}"
    p.db.load("v2")
    p.agent.finish("v2")
    assert answer(early) == f"v2 {CLIENT}"


def test_failed_hook_is_a_failed_start_and_the_next_start_runs_it_again(p: Pod) -> None:
    end_hooks(p, 7)
    p.agent.start("v2")
    client = p.db.ask()
    failed = p.agent.reaches("rolledBack")["upgrade"]
    why = "the postStart hook failed: exit status 7: no model"
    assert (failed["reason"], failed["message"]) == ("StartFailed", why)
    end_hooks(p, 0)
    p.db.load("v3")
    p.agent.start("v3")
    p.agent.reaches("listening")
    until_hook_has_ended(p)
    p.agent.finish("v3")
    assert (answer(client), hooks(p)) == (f"v3 {CLIENT}", ["LOADING", "v3"])


def test_hook_that_waits_for_a_crashed_process_does_not_hold_up_the_next(p: Pod) -> None:
    p.agent.start("v2", "fails")
    assert p.agent.reaches("rolledBack")["upgrade"]["reason"] == "ProcessExited"
    end_hooks(p, 0)
    p.agent.start("v3")
    p.agent.reaches("listening")
    until_hook_has_ended(p)
    assert hooks(p) == ["LOADING"]


def test_launcher_that_has_taken_it_runs_it_after_the_keeper_has_ended(p: Pod) -> None:
    gap = p.app.folder / "store" / "gap.json"
    gap.write_text("{}")
    p.keep("v2")
    p.stop()
    p.run("v2")
    assert (as_kubelet(p).returncode, hooks(p)) == (0, [])
    gap.unlink()
    end_hooks(p, 0)
    p.keeper.kill()
    until("the hook's run", lambda: '"ran postStart"' in p.app.log.read_text())
