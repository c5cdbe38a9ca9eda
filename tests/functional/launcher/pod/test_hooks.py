"""The launcher's verbs for a pod with a twin: `hook`, `exec` in an idle container, and `fits`."""

import json
import os
import socketserver
import subprocess
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from tests.functional.launcher_process import DEADLINE_SECONDS, free_port, launcher_binary, until

FOR_EVER = "3600"


@contextmanager
def serving(server):
    with server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


@contextmanager
def launcher(folder, part):
    """Answers like a launcher with this part. Yields the commands that it got."""
    asked = []

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            asked.append(json.loads(self.rfile.readline())["command"])
            status = {"sequence": 1, "pairing": {"role": "app", "part": part}}
            answer = {"status": status} if asked[-1] == "status" else {"serving": {}}
            self.wfile.write(json.dumps(answer).encode() + b"\n")

    with serving(socketserver.UnixStreamServer(str(folder / "l.sock"), Handler)):
        yield asked


@contextmanager
def started(folder, *words):
    env = {**os.environ, "HOTUPGRADE_SOCKET": str(folder / "l.sock"), "HOTUPGRADE_ROLE": "app"}
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    with subprocess.Popen([launcher_binary(), *words], env=env, **pipes) as process:
        try:
            yield process
        finally:
            process.kill()


def run(folder, *words):
    with started(folder, *words) as process:
        output = process.communicate(timeout=DEADLINE_SECONDS)[0]
        return process.returncode, output


@pytest.mark.parametrize(
    ("part", "output"), [("idle", ""), ("alone", "ran\n"), ("giving", "ran\n")]
)
def test_probes_and_hooks_do_not_run_in_an_idle_container(tmp_path, part, output):
    with launcher(tmp_path, part):
        assert run(tmp_path, "exec", "--or-image", "--", "echo", "ran") == (0, output)


def test_command_of_a_user_is_refused_in_an_idle_container(tmp_path):
    with launcher(tmp_path, "idle"):
        code, output = run(tmp_path, "exec", "--", "echo", "ran")
    assert code == 1
    assert "this container is idle" in output


def test_idle_container_does_not_sleep(tmp_path):
    with launcher(tmp_path, "idle"):
        assert run(tmp_path, "hook", "--sleep", FOR_EVER) == (0, "")


def test_container_with_the_app_sleeps(tmp_path):
    with launcher(tmp_path, "alone") as asked:
        with started(tmp_path, "hook", "--sleep", FOR_EVER) as long:
            until("it has asked", lambda: asked)
            assert run(tmp_path, "hook", "--sleep", "1") == (0, "")
            assert long.poll() is None


@pytest.mark.parametrize("part", ["idle", "taking"])
def test_hook_waits_neither_at_the_first_start_nor_in_an_upgrade(tmp_path, part):
    words = ("hook", "--ready", str(free_port()), f"--limit={FOR_EVER}")
    assert run(tmp_path, *words) == (0, "")
    with launcher(tmp_path, part) as asked:
        assert run(tmp_path, *words) == (0, "")
    assert asked == ["status"]


def test_hook_waits_after_a_crash_until_the_probe_passes(tmp_path):
    codes, seen = [503, 500, 200], []

    class App(BaseHTTPRequestHandler):
        def do_GET(self):
            seen.append((self.path, self.headers.get_all("Host"), self.headers["X-Probe"]))
            self.send_response_only(codes[len(seen) - 1])
            self.end_headers()

    with serving(HTTPServer(("127.0.0.1", 0), App)) as app, launcher(tmp_path, "alone"):
        words = ["hook", "--ready", str(app.server_port), f"--limit={FOR_EVER}", "--timeout=30"]
        words += ["--path=/ready?a", "--header=Host: shop", "--header=X-Probe: a: b"]
        assert [run(tmp_path, *words) for _ in range(2)] == [(0, "")] * 2
    assert seen == [("/ready?a", ["shop"], "a: b")] * len(codes)


@contextmanager
def agent_container(folder):
    env = {"HOTUPGRADE_SOCKET": str(folder / "l.sock"), "HOTUPGRADE_TWIN_SOCKET": "twin"}
    words = [launcher_binary(), "supervise", "--", "sleep", FOR_EVER]
    with subprocess.Popen(words, env=os.environ | env, stderr=subprocess.DEVNULL) as process:
        try:
            until("the supervisor runs", (folder / "agent.lock").exists)
            yield process
        finally:
            process.terminate()


def test_hook_ends_the_agents_container_if_the_kubelet_has_restarted_a_slow_app(tmp_path):
    words = ("hook", "--ready", str(free_port()), f"--limit={FOR_EVER}")
    with launcher(tmp_path, "alone"), agent_container(tmp_path) as agent:
        assert run(tmp_path, *words) == (0, "")
        (tmp_path / "stopped").touch()
        assert run(tmp_path, *words) == (0, "")
        assert agent.wait(DEADLINE_SECONDS) == 0
    assert not (tmp_path / "stopped").exists()


@pytest.mark.parametrize(("part", "was_stopped"), [("alone", False), ("taking", True)])
def test_agents_container_stays_after_a_crash_and_in_an_upgrade(tmp_path, part, was_stopped):
    words = ("hook", "--ready", str(free_port()), "--limit=3")
    with launcher(tmp_path, part), agent_container(tmp_path) as agent:
        assert run(tmp_path, *words) == (0, "")
        if was_stopped:
            (tmp_path / "stopped").touch()
        assert run(tmp_path, *words) == (0, "")
        assert agent.poll() is None


def test_hook_succeeds_at_its_limit(tmp_path):
    words = ("hook", "--ready", str(free_port()), "--limit=1")
    with launcher(tmp_path, "alone") as asked:
        assert [run(tmp_path, *words) for _ in range(2)] == [(0, "")] * 2
    assert asked


def test_image_fits_only_with_mount_points_of_the_same_type(tmp_path):
    file = tmp_path / "file"
    file.touch()
    same = {"files": [str(file)], "folders": [str(tmp_path / "missing")]}
    assert run(tmp_path, "fits", json.dumps(same)) == (0, "")
    code, output = run(tmp_path, "fits", json.dumps({"folders": [str(file)]}))
    assert code == 1
    assert f"the pod mounts a folder at {file}, and the image has a file at {file}" in output
    assert run(tmp_path, "fits", "[")[0] == 2
