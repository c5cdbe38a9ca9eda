"""The rest of the build is in pyproject.toml."""

import platform
import shutil
import sys
from pathlib import Path

from setuptools import Distribution, setup
from setuptools.command.build_py import build_py

LAUNCHER = Path("sidecar/launcher")  # `hotupgrade demo` builds it


class BuildWithLauncher(build_py):
    def run(self) -> None:
        if self.editable_mode:
            super().run()
            return
        shutil.rmtree(self.build_lib, ignore_errors=True)  # setuptools would pack old files, too
        super().run()
        for file in (*LAUNCHER.glob("go.*"), *LAUNCHER.rglob("*.go"), *LAUNCHER.rglob("*.s")):
            if not file.name.endswith("_test.go"):
                to = Path(self.build_lib, "hotupgrade_demo/launcher", file.relative_to(LAUNCHER))
                to.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(file, to)


class ForThisSystem(Distribution):
    """On Linux, cel-expr-python needs glibc. No environment marker can say that."""

    def run_commands(self) -> None:
        if sys.platform == "linux" and platform.libc_ver()[0] != "glibc":
            kept = [each for each in self.install_requires if "cel-expr-python" not in each]
            self.install_requires = self.metadata.install_requires = kept
        super().run_commands()


setup(cmdclass={"build_py": BuildWithLauncher}, distclass=ForThisSystem)
