"""The Go tests that are built only for Windows."""

import os
import subprocess

import pytest

from tests.functional.launcher.windows.launcher import SERVER
from tests.functional.launcher_process import LAUNCHER, ROOT

PACKAGES = sorted(
    {
        *(file.parent for file in (ROOT / LAUNCHER).rglob("*_windows_test.go")),
        ROOT / SERVER,
    }
)


@pytest.mark.parametrize("package", PACKAGES, ids=lambda package: package.name)
def test_go_tests_pass_under_wine(package, wine, tmp_path):
    program, environment = tmp_path / "test.exe", {**os.environ, "GOOS": "windows"}
    build = ["go", "test", "-c", "-vet=off", "-trimpath", "-ldflags=-s -w", "-o", program]
    subprocess.run(build, cwd=package, env=environment, check=True)
    done = wine.run(program, "-test.v")
    assert (done.returncode, "--- PASS" in done.stdout) == (0, True), done.stdout
