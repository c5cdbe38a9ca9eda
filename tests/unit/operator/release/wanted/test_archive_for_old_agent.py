"""An agent of 0.4.0 would start a release's archive as the program, so its pod is replaced."""

from typing import Any

import msgspec
import pytest

from hotupgrade_api.artifact import Artifact
from tests.worlds.examples import assessed, pod, spec


def file(name: str) -> dict[str, Any]:
    return {"source": {"http": {"url": f"https://example.com/{name}"}}, "sha256": "0" * 64}


IN_BUCKET = {"s3": {"endpoint": "s3.example.com", "bucket": "b", "key": "orders.tgz"}}


@pytest.mark.parametrize(
    ("artifact", "old_agent_can"),
    [
        (file("orders.tar.gz"), False),
        (file("orders.tar.zst?token=t"), False),
        ({**file(""), "source": IN_BUCKET}, False),
        ({"platforms": {"linux/amd64": file("orders.tar.gz")}}, False),
        (file("orders"), True),
        ({**file("orders.tar.gz"), "format": "TarGz", "replaces": "/app"}, True),
        ({**file("model.tar.gz"), "replaces": "/data/model.tar.gz"}, True),
    ],
)
@pytest.mark.parametrize("is_new", [False, True])
def test_only_a_new_agent_gets_a_program_in_an_archive(
    artifact: dict[str, Any], old_agent_can: bool, is_new: bool
) -> None:
    agent = pod("web-1").agent
    assert agent is not None
    agent = msgspec.structs.replace(agent, takes_program=is_new)
    found = assessed(spec(msgspec.convert(artifact, Artifact)), agent=agent)
    assert found.hot_capable is (is_new or old_agent_can)
    assert found.hot_capable or "out of an archive" in found.reason
