"""The Go tests of the calls that the launcher makes an app execute. They depend on the kernel."""

import subprocess

import pytest

from tests.kernels.programs import GO_PACKAGES, built


@pytest.mark.parametrize("package", GO_PACKAGES)
def test_go_tests_pass(package: str) -> None:
    subprocess.run([built(f"{package}.test"), "-test.v", "-test.timeout=20m"], check=True)
