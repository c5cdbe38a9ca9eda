"""`hotupgrade-launcher exec` runs a command with the files of the version that serves."""

import os
import subprocess

from tests.functional.launcher.program_folders import App
from tests.functional.launcher_process import (
    LauncherProcess,
    free_port,
    go_server,
    launcher_binary,
    listens,
    replaced,
    until,
)


def run(socket, *words, folder=None):
    command = [launcher_binary(), "exec", "--socket", socket, *words]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def test_paths_and_directory_are_those_of_the_serving_folder(tmp_path):
    app = App(tmp_path)

    def seen():
        script = f"cat data/version {app.folder}/data/version; exit 3"
        done = run(app.launcher.socket, "--", "sh", "-c", script, folder=app.folder)
        assert done.returncode == 3, done.stderr
        return "".join(done.stdout.split())

    with app.launcher as launcher:
        app.serves("1")
        app.upgrade("--hold")
        assert seen() == "11"
        launcher.must("weight", "100")
        assert seen() == "22"
        launcher.must("rollback")
        assert seen() == "11"
        app.upgrade()
        replaced(launcher)
        assert seen() == "22"


def test_another_name_of_a_replaced_program_runs_the_new_one(tmp_path):
    port, server = free_port(), tmp_path / "server"
    server.symlink_to(go_server("v1"))
    script = tmp_path / "new"
    script.write_text(
        f'#!/bin/sh\n[ "$1" = which ] && exec echo new\nexec {go_server("v2")} "$@"\n'
    )
    script.chmod(0o755)
    with LauncherProcess(tmp_path, [str(server), f"127.0.0.1:{port}"]) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        launcher.must("upgrade", "--replace", f"{server}={script}")
        assert run(launcher.socket, "--", "./server", "which", folder=tmp_path).stdout == "new\n"


def test_without_a_launcher_only_a_probe_runs(tmp_path):
    socket = tmp_path / "none.sock"
    refused = run(socket, "--", "echo", "ran")
    assert (refused.returncode, refused.stdout) == (1, "")
    assert "cannot reach the launcher" in refused.stderr
    assert run(socket, "--or-image", "--", "echo", "--ran").stdout == "--ran\n"
    missing = run(socket, "--or-image", "--", os.devnull + "/program")
    assert missing.returncode == 127
