"""The steps of deploy/quickstart.sh that call kind and Docker, with scripts in their place."""

import shutil
import subprocess

import pytest

from tests.reports import ROOT

WORKING = {"docker": "echo 6.1.0", "kind": "echo kind v0.30.0", "kubectl": "", "helm": ""}


def quickstart(folder, step, **programs):
    """programs: the script of each; None if it is not installed."""
    for name in ("bash", "cat", "dirname", "mkdir"):
        (folder / name).symlink_to(shutil.which(name))
    for name, script in (WORKING | programs).items():
        if script is not None:
            (folder / name).write_text(f"#!/bin/sh\ncat >/dev/null\n{script}\n")
            (folder / name).chmod(0o755)
    env = {"PATH": str(folder), "QUICKSTART_FOLDER": str(folder), "KUBECONFIG": "production"}
    command = [ROOT / "deploy/quickstart.sh", step]
    return subprocess.run(command, env=env, input="", capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("programs", "message"),
    [
        ({}, ""),
        ({"kind": None, "helm": None}, "quick-start/\nquickstart: cannot find helm: install it"),
        ({"kind": "echo kind v0.20.0 go1.20"}, "kind is v0.20: must be v0.29 or later"),
        ({"docker": "false"}, "cannot reach Docker: start it"),
        ({"docker": "[ $1 != buildx ]"}, "install docker-buildx"),
        ({"docker": "echo 5.15.0-generic"}, "Linux 5.15: must be 5.19 or later"),
    ],
)
def test_check_says_what_is_missing(tmp_path, programs, message):
    done = quickstart(tmp_path, "check", **programs)
    assert done.returncode == bool(message)
    assert message in done.stderr


@pytest.mark.parametrize(("docker", "verb"), [("[ $1 != start ]", "create"), ("true", "export")])
def test_cluster_is_created_once_and_has_its_own_kubeconfig(tmp_path, docker, verb):
    done = quickstart(tmp_path, "cluster", docker=docker, kind="echo $1 $KUBECONFIG")
    assert (done.returncode, done.stdout.splitlines()[-1]) == (0, f"{verb} {tmp_path}/kubeconfig")


def test_failed_step_is_named(tmp_path):
    done = quickstart(tmp_path, "cluster", docker="false", kind="false")
    assert done.returncode == 1
    assert "the step cluster has failed" in done.stderr


@pytest.mark.parametrize("exists", [True, False])
def test_registry_is_deleted_only_if_it_exists(tmp_path, exists):
    docker = f"if [ $1 = rm ]; then echo removed >&2; else {str(exists).lower()}; fi"
    done = quickstart(tmp_path, "delete", docker=docker)
    assert (done.returncode, done.stderr) == (0, "removed\n" * exists)
