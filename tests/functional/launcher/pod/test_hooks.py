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
def launcher(folder, part, **more):
    """Answers like a launcher with this part. Yields the commands that it got."""
    asked = []

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            asked.append(json.loads(self.rfile.readline())["command"])
            status = {"sequence": 1, "pairing": {"role": "app", "part": part}, **more}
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


def paced(folder, *command, period=int(FOR_EVER), failures=3, successes=1):
    times = {"periodSeconds": period, "failureThreshold": failures, "successThreshold": successes}
    pace = json.dumps({"socket": str(folder / "l.sock"), **times})
    return "gate", "readiness", "--timeout=30", f"--pace={pace}", "--", *command


def test_each_restart_of_the_app_fails_the_readiness_probe_at_once(tmp_path):
    hook = ("hook", "--ready", str(free_port()), f"--limit={FOR_EVER}")
    with launcher(tmp_path, "alone"):
        assert run(tmp_path, *hook) == (0, "")
        for _ in range(3):
            assert run(tmp_path, *paced(tmp_path, "true")) == (0, "")
            with (
                started(tmp_path, *paced(tmp_path, "true")) as waits,
                started(tmp_path, *hook) as post_start,
            ):
                assert waits.wait(DEADLINE_SECONDS) == 1
                assert "has restarted" in waits.stdout.read()
                assert post_start.poll() is None, "the kubelet may not have the result yet"
                assert run(tmp_path, *paced(tmp_path, "false"))[0] == 1
                assert post_start.wait(DEADLINE_SECONDS) == 0


UPGRADED = {"upgrade": {"generation": 1}, "generations": [{"number": 1, "weight": 100}]}


@pytest.mark.parametrize(("part", "more"), [("taking", {}), ("alone", UPGRADED)])
def test_restart_by_an_upgrade_leaves_the_pod_ready(tmp_path, part, more):
    """On a busy node, the upgrade may end before the hook begins."""
    hook = ("hook", "--ready", str(free_port()), "--limit=2")
    with launcher(tmp_path, part, **more):
        for _ in range(2):
            assert run(tmp_path, *hook) == (0, "")
            assert run(tmp_path, *paced(tmp_path, "true", period=1)) == (0, "")


def test_paced_probe_changes_its_answer_only_at_a_threshold(tmp_path):
    tries = tmp_path / "tries"

    def answer(*codes):
        tries.write_text("")
        script = f"set -- {' '.join(map(str, codes))}; shift $(wc -l <{tries}); echo >>{tries}"
        words = paced(tmp_path, "sh", "-c", f"{script}; exit $1", period=0, successes=2)
        code = run(tmp_path, *words)[0]
        assert len(tries.read_text()) == len(codes)
        return code

    with launcher(tmp_path, "alone"):
        runs = [(1,), (0, 1), (0, 0), (0,), (1, 1, 0), (1, 1, 1), (1,)]
        assert [answer(*each) for each in runs] == [1, 1, 0, 0, 0, 1, 1]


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
