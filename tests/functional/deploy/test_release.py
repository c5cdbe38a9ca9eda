"""What `make release` does before it builds, with scripts in place of its tools."""

import shutil
import subprocess

import pytest

from tests.reports import ROOT

WORKING = {"go": "echo compiled", "helm": "", "sha256sum": "", "python3": "", "docker": ""}


def make(folder, *arguments, **programs):
    """programs: the script of each; None if it is not installed."""
    for name in ("bash", "sed", "make"):
        (folder / name).symlink_to(shutil.which(name))
    for name, script in (WORKING | {"git": ""} | programs).items():
        if script is not None:
            (folder / name).write_text(f"#!/bin/sh\n{script}\n")
            (folder / name).chmod(0o755)
    command = ["make", "TAG=1.0.0", "REGISTRY=example.test", f"PATH={folder}", *arguments]
    env = {"PATH": str(folder)}
    return subprocess.run(command, cwd=ROOT, env=env, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("settings", "programs", "messages"),
    [
        ((), {"python3": '[ "$2" != pip ]'}, ["python3 has no pip"]),
        ((), {"python3": "[ $1 != -c ]"}, ["cannot run python3 as Python 3.14 or later"]),
        ((), {"go": None, "helm": None}, ["cannot find go", "cannot find helm"]),
        ((), {"docker": "false"}, ["cannot build with docker"]),
        (("BUILDER=",), {}, ["BUILDER is ''"]),
        (("BUILDER=podman",), {}, ["cannot find podman"]),
        (("COSIGN_KEY=key",), {}, ["cannot find cosign"]),
    ],
)
def test_each_missing_tool_is_named_before_anything_is_built(
    tmp_path, settings, programs, messages
):
    done = make(tmp_path, "release", "BUILDER=docker", *settings, **programs)
    assert (done.returncode, done.stdout) == (2, "")
    said = [line for line in done.stderr.splitlines() if line.startswith("release: ")]
    assert [each.split(": ")[1] for each in said] == messages


@pytest.mark.parametrize(
    ("settings", "built"),
    [
        ((), "linux/amd64 linux/arm64 windows/amd64 windows/arm64"),
        (("PLATFORMS=linux/amd64",), "linux/amd64"),
        (("PLATFORMS=linux/amd64,linux/arm64/v8",), "linux/amd64 linux/arm64/v8"),
        (("PLATFORMS=linux/amd64", "DIST=windows/amd64"), "windows/amd64"),
    ],
)
def test_programs_for_hosts_are_built_for_the_platforms_that_were_named(tmp_path, settings, built):
    printed = make(tmp_path, "--dry-run", "release", *settings).stdout
    assert printed.partition("for platform in ")[2].partition(";")[0].split() == built.split()
