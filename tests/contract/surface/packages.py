"""The console scripts."""

import tomllib
from collections.abc import Iterator

from tests.functional.launcher_process import ROOT


def lines() -> Iterator[str]:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    yield from (f"console script {name} {main}" for name, main in project["scripts"].items())
