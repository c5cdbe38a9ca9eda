"""The Dockerfiles: non-root, and the agent's image has the libraries that the agent imports."""

import ast
import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from tests.cluster import versions
from tests.cluster.images.python import requirements

ROOT = Path(__file__).resolve().parents[2]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())
DOCKERFILES = sorted(path.name for path in (ROOT / "deploy").glob("Dockerfile.*"))
# The distribution that brings a module, where its name is another.
DISTRIBUTIONS = {"prometheus_client": "prometheus-client"}


def text(dockerfile: str) -> str:
    return (ROOT / "deploy" / dockerfile).read_text()


def imported(folder: str) -> set[str]:
    """Top-level modules of others, imported anywhere in the package."""
    found = set()
    for path in (ROOT / folder).rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Import):
                found |= {alias.name.partition(".")[0] for alias in node.names}
            elif isinstance(node, ast.ImportFrom) and node.module:
                found.add(node.module.partition(".")[0])
    return {name for name in found - sys.stdlib_module_names if not name.startswith("hotupgrade_")}


def bases(dockerfile: str) -> set[str]:
    """What its FROM lines name, arguments with their defaults."""
    given = dict(re.findall(r"^ARG (\w+)=(\S+)", text(dockerfile), re.MULTILINE))
    named = re.findall(r"^FROM (?:--\S+ )?(\S+)", text(dockerfile), re.MULTILINE)
    return {given.get(base.removeprefix("$"), base) for base in named}


def built(tmp_path: Path, *variables: str) -> list[list[str]]:
    """The images that `make images` has docker build: the words of each call. Docker finds the
    digest sha256:NAME for the base NAME."""
    docker, calls = tmp_path / "docker", tmp_path / "calls"
    docker.write_text(
        f"""#!/bin/sh
if [ "$2" != imagetools ]; then echo "$@" >>{calls}; exit; fi
for name; do :; done
echo "sha256:$name"
"""
    )
    docker.chmod(0o755)
    path = f"{tmp_path}:{os.environ['PATH']}"
    command = ["make", "images", "REGISTRY=example.com", *variables]
    subprocess.run(command, cwd=ROOT, env={**os.environ, "PATH": path}, check=True)
    return [line.split() for line in calls.read_text().splitlines()]


def test_images_are_built_and_pushed_for_every_platform_that_nodes_may_have(tmp_path: Path) -> None:
    calls = built(tmp_path)
    # The agent's image takes the launcher out of that of its own platform: it must be there first.
    assert [call[-3].split("/")[-1].split(":")[0] for call in calls] == [
        "launcher",
        "agent",
        "operator",
    ]
    for call in calls:
        assert call[:4] == ["buildx", "build", "--platform", "linux/amd64,linux/arm64"]
        assert call[-2:] == ["--push", "."]


def test_every_image_is_built_on_the_digest_that_its_base_has_now(tmp_path: Path) -> None:
    for call in built(tmp_path):
        (given,) = (word for word in call if word.startswith("BASE="))
        dockerfile = Path(call[call.index("--file") + 1]).name
        base, _, digest = given.removeprefix("BASE=").partition("@")
        assert base in bases(dockerfile)
        assert digest == f"sha256:{base}"
        assert "=$BASE\n" in text(dockerfile)  # a label says so


def test_platforms_are_a_choice(tmp_path: Path) -> None:
    assert {call[3] for call in built(tmp_path, "PLATFORMS=linux/arm64")} == {"linux/arm64"}


def test_only_the_compiler_runs_on_the_builders_platform() -> None:
    """Python's packages are wheels of the platform that pip runs on: the image's own."""
    for dockerfile in DOCKERFILES:
        compiled = "GOARCH=$TARGETARCH" in text(dockerfile)
        assert ("--platform=$BUILDPLATFORM" in text(dockerfile)) is compiled
        assert compiled is (dockerfile == "Dockerfile.launcher")


@pytest.mark.parametrize("dockerfile", DOCKERFILES)
def test_debians_podman_and_buildah_can_read_it(dockerfile: str) -> None:
    """They have no default registry, and read only the first name of an ARG."""
    assert all("/" in base for base in bases(dockerfile) - {"scratch", "$LAUNCHER"})
    assert not re.findall(r"^ARG \S+ .*", text(dockerfile), re.MULTILINE)


def test_there_is_one_for_each_image() -> None:
    assert DOCKERFILES == ["Dockerfile.agent", "Dockerfile.launcher", "Dockerfile.operator"]


@pytest.mark.parametrize("dockerfile", DOCKERFILES)
def test_runs_as_the_user_that_the_chart_and_injection_name(dockerfile: str) -> None:
    assert "USER 65532:65532" in text(dockerfile)


@pytest.mark.parametrize("dockerfile", DOCKERFILES)
def test_every_base_is_pinned_by_a_tag(dockerfile: str) -> None:
    assert bases(dockerfile)
    for base in bases(dockerfile):
        assert base in ("scratch", "$LAUNCHER") or re.search(r":\d+\.\d+", base), base


@pytest.mark.parametrize("dockerfile", ["Dockerfile.agent", "Dockerfile.operator"])
def test_python_and_distribution_are_those_that_end_to_end_tests_run(dockerfile: str) -> None:
    python = f"docker.io/library/python:{versions.PYTHON}-slim-{versions.DEBIAN_SUITE}"
    assert bases(dockerfile) - {"$LAUNCHER", "scratch"} == {python}


@pytest.mark.parametrize("dockerfile", DOCKERFILES)
def test_only_what_the_build_context_holds_is_copied(dockerfile: str) -> None:
    allowed = [
        line[1:] for line in (ROOT / ".dockerignore").read_text().splitlines() if line[:1] == "!"
    ]
    for line in re.findall(r"^COPY (?!--from)(.+)", text(dockerfile), re.MULTILINE):
        for source in line.split()[:-1]:
            assert source.partition("/")[0] in allowed, source
            assert (ROOT / source).exists(), source


def test_agents_image_has_what_the_agent_imports() -> None:
    # The CRD is written when the project is built, not in a pod.
    needed = imported("sidecar/hotupgrade_agent") | imported("api/hotupgrade_api") - {"yaml"}
    listed = PROJECT["dependency-groups"]["agent"]
    assert {canonical(line) for line in listed} == {
        canonical(DISTRIBUTIONS.get(name, name)) for name in needed
    }


@pytest.mark.parametrize("dockerfile", ["Dockerfile.agent", "Dockerfile.operator"])
def test_every_package_that_an_image_installs_has_a_known_hash(dockerfile: str) -> None:
    commands = re.split(r"&&|\n", text(dockerfile).replace("\\\n", " "))
    installs = [command for command in commands if re.search(r"pip .*install ", command)]
    assert len(installs) == 3
    for options in installs:
        assert "--require-hashes" in options or "--no-index --no-deps" in options
    assert "pip wheel --no-build-isolation --no-deps" in text(dockerfile)


@pytest.mark.parametrize("part", ["agent", "operator", "images"])
def test_what_is_locked_is_what_was_tried_and_is_asked_for(part: str) -> None:
    wanted = requirements(part)
    locked, tried = (
        {canonical(line): line.split("==")[1].split()[0] for line in lines if "==" in line}
        for lines in (
            (ROOT / f"deploy/requirements-{part}.txt").read_text().splitlines(),
            (ROOT / "constraints.txt").read_text().splitlines(),
        )
    )
    assert {canonical(line) for line in wanted} <= locked.keys(), "stale: run `make constraints`"
    both = locked.keys() & tried.keys()
    assert {name: locked[name] for name in both} == {name: tried[name] for name in both}
    assert part == "images" or both == locked.keys()


def test_every_dependency_has_a_version_that_was_tried() -> None:
    project = PROJECT["project"]
    tried = {canonical(line) for line in (ROOT / "constraints.txt").read_text().splitlines()}
    needed = [*project["dependencies"], *project["optional-dependencies"]["dev"]]
    assert {canonical(line) for line in needed} <= tried


def test_versions_are_in_the_order_that_make_constraints_writes() -> None:
    names = [line.split("==")[0].lower() for line in (ROOT / "constraints.txt").read_text().split()]
    assert names == sorted(names)


def canonical(requirement: str) -> str:
    """The distribution's name, as the packaging specification normalizes it."""
    return re.sub(r"[-_.]+", "-", re.split(r"[<>=~!; ]", requirement)[0]).lower()
