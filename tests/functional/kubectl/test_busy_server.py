"""The plugin repeats a request that a busy server has put off, as kubectl does."""

from pathlib import Path

import pytest

from hotupgrade_kubectl.client.registry import read_config
from tests.functional.kubectl.plugin import Front, Plugin
from tests.functional.kubectl.registries import registries


async def test_request_is_repeated_up_to_ten_times(plugin: Plugin, front: Front) -> None:
    front.busy = ["1", *["0"] * 9]
    answer = await plugin.run("list")
    assert (answer.code, "web" in answer.output, front.busy) == (0, True, [])


@pytest.mark.parametrize(("busy", "requests"), [(["0"] * 12, 11), (["3600"], 1), (["soon"], 1)])
async def test_refusal_is_shown_if_it_lasts(
    plugin: Plugin, front: Front, busy: list[str], requests: int
) -> None:
    front.busy = busy
    answer = await plugin.run("list")
    assert (answer.code, len(front.requests)) == (1, requests)
    assert "the API server answered 429" in answer.error


def test_request_to_a_registry_is_repeated(tmp_path: Path) -> None:
    with registries(tmp_path) as started:
        started.push("1", Entrypoint=["/server"])
        started.tokens.anonymous, started.tokens.busy = True, 3
        found = read_config(f"{started.token.address}/web:1", "amd64", {"HOME": str(tmp_path)})
    assert (list(found.entrypoint), started.tokens.busy) == (["/server"], 0)
