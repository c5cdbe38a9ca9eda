"""Scripts that run `kubectl hotupgrade` of the latest release go on working."""

from pathlib import Path

from tests.contract import plugin_answers
from tests.contract.releases import LATEST, forgotten


async def test_exit_codes_and_json_stay(tmp_path: Path) -> None:
    before = plugin_answers.read(LATEST / "plugin")
    commands = [answer.command for answer in before]
    now = await plugin_answers.answers(LATEST / "plugin", commands, tmp_path / "kubeconfig")
    assert [(a.command, a.exit_code) for a in now] == [(a.command, a.exit_code) for a in before]
    for was, answer in zip(before, now, strict=True):
        assert forgotten(was.json, answer.json, was.command) == []
