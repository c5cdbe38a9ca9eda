"""Which file of an artifact a pod fetches."""

import pytest

from hotupgrade_agent.fetch.location import File, file_for
from hotupgrade_agent.upgrade.failure import Failed
from hotupgrade_api.artifact import Artifact, HttpSource, PlatformArtifact, Source


def file(digit: str) -> File:
    return File(Source(http=HttpSource(url=f"http://a/{digit}")), digit * 64)


def platform(digit: str) -> PlatformArtifact:
    return PlatformArtifact(source=file(digit).source, sha256=file(digit).sha256)


BOTH = Artifact(platforms={"linux/amd64": platform("1"), "linux/arm64": platform("2")})


@pytest.mark.parametrize(("machine", "digit"), [("x86_64", "1"), ("aarch64", "2")])
def test_file_of_the_nodes_platform_is_chosen(machine: str, digit: str) -> None:
    assert file_for(BOTH, machine) == file(digit)
    one = Artifact(source=file("3").source, sha256=file("3").sha256)
    assert file_for(one, machine) == file("3")


def test_missing_platform_is_named() -> None:
    only = Artifact(platforms={"linux/amd64": platform("1")})
    with pytest.raises(Failed, match=r"has linux/amd64, and this pod's node is linux/arm64: add"):
        file_for(only, "aarch64")
