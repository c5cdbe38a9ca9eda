"""What `kubectl hotupgrade` answers programs: exit codes, and JSON.

`python -m tests.contract.plugin_answers FOLDER` runs the commands of FOLDER/answers.json against an
API server that has FOLDER/objects.json, and prints their answers.
"""

import asyncio
import io
import json
import sys
from collections.abc import Sequence
from contextlib import chdir, redirect_stderr, redirect_stdout
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import patch

import msgspec

from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.kinds import kind_of
from hotupgrade_kubectl.main import main
from tests.functional.launcher_process import free_port

KUBECONFIG = {
    "apiVersion": "v1",
    "kind": "Config",
    "current-context": "here",
    "contexts": [{"name": "here", "context": {"cluster": "here", "user": "me"}}],
    "users": [{"name": "me", "user": {}}],
}
# Texts for people may change, and times do.
FREE = {"message", "remedy", "unknown", "notChecked", "creationTimestamp"}


class Answer(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """json: what the command prints with `-o json`."""

    command: str
    exit_code: int
    json: Any = None


def read(folder: Path) -> list[Answer]:
    return msgspec.json.decode((folder / "answers.json").read_bytes(), type=list[Answer])


async def answers(folder: Path, commands: Sequence[str], kubeconfig: Path) -> list[Answer]:
    """In this process: each start of the plugin takes a second."""
    server, port = ApiServer(), free_port()
    await server.start("127.0.0.1", port)
    try:
        for each in json.loads((folder / "objects.json").read_bytes()):
            await server.put(kind_of(f"{each['kind'].lower()}s"), "default", each)
        _write_kubeconfig(kubeconfig, port)
        with chdir(folder):
            return [await asyncio.to_thread(_answer, each, kubeconfig) for each in commands]
    finally:
        await server.stop()


def _write_kubeconfig(path: Path, port: int) -> None:
    cluster = {"name": "here", "cluster": {"server": f"http://127.0.0.1:{port}"}}
    path.write_text(json.dumps({**KUBECONFIG, "clusters": [cluster]}))


def _answer(command: str, kubeconfig: Path) -> Answer:
    output, code = io.StringIO(), 0
    words = ["kubectl-hotupgrade", *command.split(), "--kubeconfig", str(kubeconfig)]
    with patch.object(sys, "argv", words), redirect_stdout(output), redirect_stderr(io.StringIO()):
        try:
            main()
        except SystemExit as ended:
            code = int(ended.code or 0)
    text = output.getvalue().replace(str(kubeconfig), "KUBECONFIG")
    is_json = "json" in words and text
    return Answer(command, code, _without_texts(json.loads(text)) if is_json else None)


def _without_texts(value: Any) -> Any:
    if isinstance(value, dict):
        return {k: "" if k in FREE else _without_texts(v) for k, v in value.items()}
    return [_without_texts(each) for each in value] if isinstance(value, list) else value


if __name__ == "__main__":
    given = Path(sys.argv[1]).resolve()
    asked = [each.command for each in read(given)]
    with TemporaryDirectory() as temporary:
        found = asyncio.run(answers(given, asked, Path(temporary) / "kubeconfig"))
    print(msgspec.json.format(msgspec.json.encode(found), indent=1).decode())
