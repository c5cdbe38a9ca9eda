"""`kubectl hotupgrade exec` chooses the container in which the app serves."""

import asyncio
import json
import os

import pytest

from hotupgrade_api.resource import ANNOTATION_INJECTED, LABEL_NAME, LABEL_REVISION
from hotupgrade_demo.kinds import kind_of
from tests.functional.kubectl.plugin import PLUGIN

KUBECTL = '#!/bin/sh\ncase "$*" in *"status --json") echo "$STATUS";; *) echo "$*";; esac\n'


def status(**generation):
    generations = [{"number": 1, "pid": 7, "state": "serving", **generation}]
    return json.dumps({"sequence": 1, "mode": "transparent", "generations": generations})


@pytest.mark.parametrize(
    ("of_twin", "container"),
    [(status(), "web-twin"), (status(remote=True), "web"), ("", "web")],
    ids=["it serves", "the app's container serves", "no answer"],
)
async def test_command_runs_in_the_twin_only_while_it_serves(plugin, tmp_path, of_twin, container):
    metadata = {
        "name": "web-a",
        "labels": {LABEL_NAME: "web", LABEL_REVISION: "image"},
        "annotations": {ANNOTATION_INJECTED: '{"container": "web", "twin": "web-twin"}'},
    }
    pod = {"metadata": metadata, "spec": {}, "status": {"phase": "Running"}}
    await plugin.server.put(kind_of("pods"), "shop", pod)
    (tmp_path / "kubectl").write_text(KUBECTL)
    (tmp_path / "kubectl").chmod(0o755)
    process = await asyncio.create_subprocess_exec(
        *(PLUGIN, "--kubeconfig", plugin.kubeconfig, "exec", "web", "--", "id"),
        env={**os.environ, "PATH": str(tmp_path), "STATUS": of_twin},
        stdout=asyncio.subprocess.PIPE,
    )
    assert f"--container={container} web-a -- id" in (await process.communicate())[0].decode()
