"""Metrics with their labels."""

import re
from collections.abc import Iterator
from typing import get_args

from hotupgrade_agent.telemetry import metrics as agent_metrics
from hotupgrade_api.metrics_page import page
from hotupgrade_operator.release.model.actions import Action
from hotupgrade_operator.runtime import metrics as operator_metrics

ROW = re.compile(r"^\| `(\S+)` \| (\w+) \| (.*?) \|", re.M)


def lines() -> Iterator[str]:
    for registry in (agent_metrics.REGISTRY, operator_metrics.REGISTRY):
        for name, kind, labels in ROW.findall(page("", registry)):
            yield f"metric {name} {kind} {labels}".rstrip()
    for action in get_args(Action):
        yield f"metric hotupgrade_operator_commands_total with command {action.command}"
