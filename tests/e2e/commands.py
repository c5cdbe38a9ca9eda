"""Runs the plugin, Helm and other programs of users in the namespace of a test."""

import os
import subprocess
import sys
from pathlib import Path

from tests.e2e.namespace import Namespace


def run(namespace, *command, seconds=300, variables=None):
    """variables: are added to the environment."""
    command = [*map(str, command), "--namespace", namespace.name]
    env = {**os.environ, **(variables or {})}
    return subprocess.run(
        command, env=env, capture_output=True, text=True, check=False, timeout=seconds
    )


def plugin(namespace: Namespace, *arguments: str, code: int = 0) -> str:
    """Runs the plugin that is installed with this Python, and returns its output."""
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    done = subprocess.run(
        ["kubectl", "hotupgrade", *arguments, "--namespace", namespace.name],
        env={**os.environ, "PATH": path},
        capture_output=True,
        text=True,
        check=False,
        timeout=300,
    )
    assert done.returncode == code, done.stdout + done.stderr + namespace.diagnostics()
    return done.stdout + done.stderr
