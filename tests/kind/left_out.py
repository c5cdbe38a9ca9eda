"""A plugin for pytest that leaves out the e2e tests that kind cannot run, and names them."""

import ast
from collections import Counter
from functools import cache
from pathlib import Path

import pytest

from tests.e2e.build_istio import needs_istio

# What only the tests' own cluster has, and the imported names that show that a file needs it.
NEEDS = {
    "volumes in a folder of this machine": {"database", "ledger", "example_images", "programs"},
    "a device plugin": {"device"},
    "the API server's key": {"resource_metrics", "external_metric"},
    "the enforcer of NetworkPolicies": {"connects"},
    "the audit log": {"audit"},
}
LEFT_OUT = Counter[tuple[str, str]]()


@cache
def need_of_file(file: Path) -> str:
    """Empty if it needs nothing special."""
    imported = {
        name
        for each in ast.parse(file.read_text()).body
        if isinstance(each, ast.ImportFrom) and each.module.startswith("tests.")
        for name in (*each.module.split("."), *(alias.name for alias in each.names))
    }
    return next((what for what, names in NEEDS.items() if names & imported), "")


@pytest.hookimpl(trylast=True)  # after the selection
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Function]) -> None:
    needs = {item: "Istio" if needs_istio(item) else need_of_file(item.path) for item in items}
    left_out = [item for item in items if needs[item]]
    items[:] = [item for item in items if not needs[item]]
    config.hook.pytest_deselected(items=left_out)
    LEFT_OUT.update((needs[item], item.path.name) for item in left_out)


def pytest_unconfigure() -> None:
    for (what, file), count in sorted(LEFT_OUT.items()):
        print(f"{count:4} of {file}, for {what}")
    print(f"{LEFT_OUT.total()} of the selected tests cannot run on kind, and were left out")
