"""`make test` installs what the tests need, or prints the command before any test runs."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
LINES = (ROOT / ".ci/packages.txt").read_text().splitlines()
PACKAGES = [line.split() for line in LINES if not line.startswith("#")]
SHELL_TOOLS = ("bash", "dirname", "sed", "go")


def program(path, text):
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


@pytest.fixture
def install(tmp_path):
    """The script, on a machine whose apt-get only prints, and that lacks one program of each
    target."""
    checkout, programs = tmp_path / "checkout", tmp_path / "bin"
    shutil.copytree(ROOT / ".ci", checkout / ".ci")
    (checkout / "sidecar").symlink_to(ROOT / "sidecar")
    (checkout / ".ci/packages.txt").write_text(
        "# a comment\n"
        "test,e2e sed present\n"
        "test,e2e /no/such/file for-both\n"
        "test no-such-program for-test\n"
        "e2e no-such-program for-e2e\n"
    )
    programs.mkdir()
    for name in SHELL_TOOLS:
        (programs / name).symlink_to(shutil.which(name))
    program(programs / "apt-get", 'echo "apt-get $*" >&2')
    program(programs / "micromamba", "")

    def run(*arguments, under=()):
        env = {**os.environ, "PATH": str(programs), "PYTHON": sys.executable}
        command = [*under, checkout / ".ci/install-packages", *arguments]
        output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        return subprocess.run(command, env=env, check=False, timeout=60, **output)

    return run


def as_user(number):
    return (shutil.which("unshare"), "--user", f"--map-user={number}")


@pytest.mark.needs("user namespaces")
def test_root_names_the_missing_packages_and_then_installs_them(install):
    done = install("test", under=as_user(0))
    assert done.returncode == 0, done.stdout
    first, *_, last = done.stdout.splitlines()
    assert first == "Installing the packages that the tests need: for-both for-test"
    assert last == "apt-get install --yes --no-install-recommends for-both for-test -qq"


@pytest.mark.needs("user namespaces")
def test_another_user_gets_one_command(install):
    done = install("test", "e2e", under=as_user(1000))
    assert done.returncode == 1
    assert done.stdout.splitlines()[1:] == [
        "  sudo sh -c 'apt-get update && apt-get install --yes --no-install-recommends "
        "for-both for-test for-e2e'"
    ]


@pytest.mark.needs("user namespaces")
def test_system_without_apt_gets_the_names(install, tmp_path):
    (tmp_path / "bin/apt-get").unlink()
    done = install("e2e", under=as_user(0))
    assert done.returncode == 1
    assert "for-both for-e2e'\nThat command is for Debian and Ubuntu" in done.stdout


@pytest.mark.needs("user namespaces")
def test_only_the_quick_tests_can_do_without_micromamba(install, tmp_path):
    (tmp_path / "bin/micromamba").unlink()
    assert install("quick", under=as_user(0)).returncode == 0
    done = install("e2e", under=as_user(0))
    assert (done.returncode, "need micromamba in PATH" in done.stdout) == (1, True)


def test_each_program_that_a_test_looks_for_is_in_the_list():
    sources = "".join(path.read_text() for path in (ROOT / "tests").rglob("*.py"))
    wanted = set(re.findall(r'\binstalled\("([^"]+)"\)', sources)) - {"false"}
    assert "nginx" in wanted
    assert wanted <= {proof for _, proof, _ in PACKAGES}
