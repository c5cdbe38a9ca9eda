"""Scripts that run `kubectl hotupgrade` of an earlier release go on working."""

from pathlib import Path

import pytest

from tests.contract import plugin_answers
from tests.contract.releases import RELEASED, forgotten

# Wrong results of earlier releases. An app without a port was said to run side by side.
CORRECTED = {
    "scan workload.yaml -o json": [
        f"scan workload.yaml -o json.workloads[0].{field}"
        for field in ("way", "scope", "obstacles", "warnings")
    ]
}


@pytest.mark.parametrize("release", RELEASED, ids=lambda path: path.name)
async def test_exit_codes_and_json_stay(release: Path, tmp_path: Path) -> None:
    before = plugin_answers.read(release / "plugin")
    commands = [answer.command for answer in before]
    now = await plugin_answers.answers(release / "plugin", commands, tmp_path / "kubeconfig")
    assert [(a.command, a.exit_code) for a in now] == [(a.command, a.exit_code) for a in before]
    for was, answer in zip(before, now, strict=True):
        assert forgotten(was.json, answer.json, was.command) == CORRECTED.get(was.command, [])
