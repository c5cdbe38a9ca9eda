"""An entrypoint script starts the program by its name."""

import hashlib
import os
import shutil
from pathlib import Path

import pytest

from tests.functional.launcher.gap.stop_first import Agent
from tests.functional.launcher_process import LauncherProcess, free_port, go_server, until, versions

SCRIPTS = {
    "adds the name": ('exec web "$@"', [], "v2"),
    "tests the name": ('[ "$1" = web ] && exec "$@"', ["web"], "v2"),
    "stays the parent": ('web "$@"; exit', [], "v2"),
    "gets the path": ('PATH={folder}/v1; echo web "$1"; exec "$@"', ["web"], "v2"),
    "has its own PATH": ('PATH={folder}/v1; exec web "$@"', [], "v1"),
}


def entrypoint(folder: Path, text: str) -> tuple[str, dict[str, str]]:
    """Returns the script, and the variables with which it finds the first version."""
    for version in ("v1", "v2"):
        (folder / version).mkdir()
        shutil.copy(go_server(version), folder / version / "web")
    script = folder / "start"
    script.write_text(f"#!/bin/sh\n{text.format(folder=folder)}\n")
    script.chmod(0o755)
    return str(script), {"PATH": f"{folder}/v1:{os.environ['PATH']}"}


@pytest.mark.parametrize(("text", "words", "served"), SCRIPTS.values(), ids=SCRIPTS)
def test_upgrade_succeeds_only_if_the_new_file_runs(tmp_path, text, words, served):
    script, env = entrypoint(tmp_path, text)
    address = f"127.0.0.1:{free_port()}"
    with LauncherProcess(tmp_path, [script, *words, address], env=env) as launcher:
        until("it serves", lambda: launcher.states() == ["serving"])
        new = ("--replace", f"web={tmp_path}/v2/web")
        answer = launcher.call("upgrade", *new, "--rollback-window", "0s")
        assert ("started the new web" in answer.stderr) == (served == "v1")
        until("one process is left", lambda: len(launcher.pids()) == 1)
        assert versions(f"http://{address}/") == {served}, answer.stderr


@pytest.mark.parametrize("command", ["weight", "promote"])
@pytest.mark.parametrize("own_path", ["", "PATH={folder}/v1; "], ids=["new file", "old file"])
def test_release_of_a_starting_process_needs_the_new_file_too(tmp_path, command, own_path):
    """The new process listens on another port, so its upgrade stays in the state starting."""
    script, env = entrypoint(tmp_path, own_path + 'exec web "127.0.0.1:$WEB_PORT"')
    file = tmp_path / "v2" / "web"
    digest = hashlib.sha256(file.read_bytes()).hexdigest()
    with LauncherProcess(tmp_path, [script], env=env | {"WEB_PORT": str(free_port())}) as launcher:
        until("it serves", lambda: launcher.states() == ["serving"])
        agent, port = Agent(launcher.socket), free_port()
        program = {"file": str(file), "sha256": digest, "replaces": "web"}
        agent.start("v2", program=program, env={"WEB_PORT": str(port)})
        agent.reaches("starting")
        assert agent.listens_on(1)["upgrade"]["state"] == "starting"
        reply = agent.ask(command, upgrade="v2", **{"weight": 100} if command == "weight" else {})
        upgrade = agent.say("status")["upgrade"]
        if own_path:
            assert "started the new web" in reply["error"]["message"]
            assert (upgrade["state"], upgrade["reason"]) == ("rolledBack", "NotHotCapable")
        else:
            assert versions(f"http://127.0.0.1:{port}/") == {"v2"}, reply
