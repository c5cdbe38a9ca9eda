"""An entrypoint script starts the program by its name."""

import os
import shutil

import pytest

from tests.functional.launcher_process import LauncherProcess, free_port, go_server, until, versions

SCRIPTS = {
    "adds the name": ('exec web "$@"', [], "v2"),
    "tests the name": ('[ "$1" = web ] && exec "$@"', ["web"], "v2"),
    "stays the parent": ('web "$@"; exit', [], "v2"),
    "gets the path": ('PATH={folder}/v1; echo web "$1"; exec "$@"', ["web"], "v2"),
    "has its own PATH": ('PATH={folder}/v1; exec web "$@"', [], "v1"),
}


@pytest.mark.parametrize(("text", "words", "served"), SCRIPTS.values(), ids=SCRIPTS)
def test_upgrade_succeeds_only_if_the_new_file_runs(tmp_path, text, words, served):
    for version in ("v1", "v2"):
        (tmp_path / version).mkdir()
        shutil.copy(go_server(version), tmp_path / version / "web")
    script, address = tmp_path / "start", f"127.0.0.1:{free_port()}"
    script.write_text(f"#!/bin/sh\n{text.format(folder=tmp_path)}\n")
    script.chmod(0o755)
    env = {"PATH": f"{tmp_path}/v1:{os.environ['PATH']}"}
    with LauncherProcess(tmp_path, [str(script), *words, address], env=env) as launcher:
        until("it serves", lambda: launcher.states() == ["serving"])
        new = ("--replace", f"web={tmp_path}/v2/web")
        answer = launcher.call("upgrade", *new, "--rollback-window", "0s")
        assert ("started the new web" in answer.stderr) == (served == "v1")
        until("one process is left", lambda: len(launcher.pids()) == 1)
        assert versions(f"http://{address}/") == {served}, answer.stderr
