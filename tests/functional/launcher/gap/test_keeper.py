"""The twin's launcher keeps the sockets while the app's container restarts with a new image."""

import os
import socket
import subprocess
from pathlib import Path

import pytest

from tests.functional.launcher.gap.stop_first import answer
from tests.functional.launcher.kept_pod import CLIENT, OTHER_USER, USER, Pod, started
from tests.functional.launcher_process import launcher_binary, until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make the namespaces")


def test_clients_wait_while_the_container_restarts(folder: Path) -> None:
    with started(folder, way="calls daemon") as p:
        for old, new in (("v1", "v2"), ("v2", "v3")):
            p.keep(new)
            assert answer(p.db.ask()) == f"{old} {CLIENT}"
            p.stop()
            waiting, local = p.db.ask(), p.db.ask_path()
            p.take(new, "calls forks")
            assert p.db.probe(p.agent.reaches("listening")) == "LOADING"
            assert p.finish(new)["waited"] == 2
            assert (answer(waiting), answer(local)) == (f"{new} {CLIENT}", f"{new} unix")
            assert p.app.say("status")["revision"] == new
        assert p.db.steps()[:4] == ["v1 starts", "v1 stops", "v1 called v1", "v2 starts"]


def test_next_image_may_have_another_user(folder: Path) -> None:
    with started(folder) as p:
        for version, user in (("v2", OTHER_USER), ("v3", OTHER_USER), ("v4", USER)):
            p.keep(version)
            p.stop()
            waiting = p.db.ask()
            p.take(version, user=user)
            p.agent.listens_on(2)
            p.finish(version)
            assert answer(waiting) == f"{version} {CLIENT}"
            assert answer(p.db.ask_path()) == f"{version} unix"


def test_hook_reaches_the_app_while_clients_wait(folder: Path) -> None:
    with started(folder) as p:
        call = f"c = socket.create_connection(('127.0.0.1', {p.db.port})); c.send(b'?')"
        hook = ["/usr/bin/python3", "-c", f"import socket; {call}; exit(c.recv(2).decode())"]
        assert "probed" not in p.app.say("park", exec=hook)
        p.keep("v2")
        assert p.app.say("park", exec=hook)["probed"]["output"] == "v1"
        waiting = p.db.ask()
        p.stop()
        p.take("v2")
        p.finish("v2")
        assert answer(waiting) == f"v2 {CLIENT}"


def test_app_serves_during_the_sleep_at_the_start_of_its_hook(folder: Path) -> None:
    with started(folder) as p, socket.socket(socket.AF_UNIX) as kubelet:
        p.keep("v2", shortenGap=True)
        kubelet.connect(str(p.app.socket))
        kubelet.sendall(b'{"command": "park", "exec": ["sh", "-c", "sleep 3600 && false"]}\n')
        until("the sleep", lambda: "serves during the sleep" in p.app.log.read_text())
        assert answer(p.db.ask()) == f"v1 {CLIENT}"
        ran = p.app.say("park", exec=["/bin/sh", "-c", "sleep 0.1; echo stops; false"])["probed"]
        assert ran["output"] == "stops"
        waiting = p.db.ask()
        p.stop()
        p.take("v2")
        p.finish("v2")
        assert answer(waiting) == f"v2 {CLIENT}"


def run_hook(p: Pod, store: Path, gap: str) -> None:
    """As the kubelet does. The hook fails unless the old version answers it."""
    (store / "gap.json").write_text(gap)
    call = f"c = socket.create_connection(('127.0.0.1', {p.db.port}), 30); c.send(b'?')"
    own = ["/usr/bin/python3", "-c", f"import socket; {call}; assert c.recv(2) == b'v1'"]
    hook = [launcher_binary(), "hook", "--socket", p.app.socket, "--park", "--", *own]
    subprocess.run(hook, env={"HOTUPGRADE_STORE": str(store)}, check=True, timeout=60)


def test_hook_of_a_replica_reaches_the_app_if_clients_wait_already(folder: Path) -> None:
    with started(folder) as p:
        p.keep("v2")
        assert "probed" in p.app.say("park")
        run_hook(p, folder, "{}")


def test_hook_makes_clients_wait_only_if_no_other_pod_serves(folder: Path) -> None:
    with started(folder) as p:
        p.keep("v2")
        run_hook(p, folder, "{}")
        assert answer(p.db.ask()) == f"v1 {CLIENT}"
        run_hook(p, folder, '{"readyUntil": 1}')
        waiting = p.db.ask()
        p.stop()
        p.take("v2")
        p.finish("v2")
        assert answer(waiting) == f"v2 {CLIENT}"


@pytest.mark.parametrize("victim", ["app", "container", "next container"])
def test_unplanned_end_leaves_the_clients_waiting(folder: Path, victim: str) -> None:
    with started(folder) as p:
        p.keep("v2")
        if victim == "app":
            p.app.kill_app()
            p.app.exit_code()
        p.app.kill()
        waiting = p.db.ask()
        if victim == "next container":
            p.take("v2")
            p.agent.reaches("listening")
        p.take("v2")
        p.finish("v2")
        assert (answer(waiting), answer(p.db.ask_path())) == (f"v2 {CLIENT}", "v2 unix")


@pytest.mark.parametrize("keeps_again", [True, False])
def test_going_back_after_a_failed_try_is_one_gap(folder: Path, keeps_again: bool) -> None:
    with started(folder) as p:
        p.keep("v2")
        p.stop()
        waiting, local = p.db.ask(), p.db.ask_path()
        p.take("v2", "fails")
        failed = p.agent.reaches("rolledBack")["upgrade"]
        if keeps_again:
            p.keep("v1")
        p.stop()
        p.take("v1")
        assert p.finish("v1")["gapMs"] > failed["gapMs"]
        assert (answer(waiting), answer(local)) == (f"v1 {CLIENT}", "v1 unix")


@pytest.mark.parametrize("end", ["rollback", "kill"])
@pytest.mark.parametrize("moment", ["kept", "parked", "restarted"])
def test_app_goes_on_alone_if_the_keeper_ends(folder: Path, end: str, moment: str) -> None:
    with started(folder) as p:
        p.keep("v2")
        if moment == "parked":
            p.app.say("park")
        elif moment == "restarted":
            p.stop()
            p.run("v1")
            assert p.app.say("status")["pairing"]["part"] == "idle"
        if end == "kill":
            p.keeper.kill()
        else:
            assert p.keeper.say("rollback", upgrade="v2")["pairing"]["part"] == "idle"
        p.app.serves()
        p.agent.listens_on(2)
        assert (answer(p.db.ask()), answer(p.db.ask_path())) == (f"v1 {CLIENT}", "v1 unix")
        assert p.db.steps().count("v1 starts") == 1 + (moment == "restarted")


def test_keeper_gives_nothing_while_the_old_container_runs(folder: Path) -> None:
    with started(folder) as p:
        p.keep("v2")
        one, other = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with one, other:
            assert p.keeper.ask("give", one)["error"]["code"] == "Busy"


def test_keeper_resets_clients_past_the_wait_limit(folder: Path) -> None:
    with started(folder) as p:
        p.keep("v2", maxWaitSeconds=0.3)
        p.stop()
        with pytest.raises(ConnectionError):
            answer(p.db.ask())


def test_worker_is_kept_too(folder: Path) -> None:
    with started(folder, "queue_worker") as p:
        (folder / "report.done").touch()
        p.keep("v2")
        p.stop()
        p.take("v2")
        p.finish("v2")
        until("the next start", lambda: "v2 starts" in p.db.steps())
        assert p.db.steps() == ["v1 starts", "v1 stops", "v1 finished", "v2 starts"]
