"""Environment variables, and the chart's values with their defaults."""

import re
from collections.abc import Iterator
from typing import Any

import msgspec
import yaml

from hotupgrade_agent.settings import Settings as AgentSettings
from hotupgrade_api import pod_layout
from hotupgrade_operator.runtime.settings import Settings as OperatorSettings
from tests.functional.launcher_process import ROOT

NEEDED = dict.fromkeys(
    (
        pod_layout.ENV_CA_BUNDLE,
        pod_layout.ENV_POD_UID,
        pod_layout.ENV_POD_NAME,
        pod_layout.ENV_POD_NAMESPACE,
        pod_layout.ENV_STORE_LIMIT,
    ),
    "1",
)


class Environment(dict[str, str]):
    """Remembers the variables that are read."""

    def __init__(self) -> None:
        super().__init__(NEEDED)
        self.read: set[str] = set()

    def get(self, name: str, default: Any = None) -> Any:
        self.read.add(name)
        return super().get(name, default)


def lines() -> Iterator[str]:
    for program, settings in (("agent", AgentSettings), ("operator", OperatorSettings)):
        environment = Environment()
        settings.from_environment(environment)
        yield from (f"environment of {program} {name}" for name in environment.read)
    yield from (f"environment of launcher and app {name}" for name in _launcher_variables())
    values = yaml.safe_load((ROOT / "charts/hotupgrade/values.yaml").read_text())
    yield from _chart_values("", values)


def _launcher_variables() -> list[str]:
    files = (p for p in ROOT.glob("sidecar/launcher/**/*.go") if not p.stem.endswith("_test"))
    source = "\n".join(path.read_text() for path in files)
    return re.findall(r'"((?:HOTUPGRADE|LISTEN|NOTIFY|WATCHDOG)_[A-Z_]+[A-Z])\b', source)


def _chart_values(path: str, value: Any) -> Iterator[str]:
    if isinstance(value, dict) and value:
        for name, inner in value.items():
            yield from _chart_values(f"{path}.{name}".lstrip("."), inner)
    else:
        yield f"chart value {path} default {msgspec.json.encode(value).decode()}"
