"""`pytest --quick` leaves out the tests with the marker `needs`, and counts them at its end."""

from collections import Counter

import pytest

from tools import go_tools


class Quick:
    def __init__(self) -> None:
        self.left_out: dict[str, int] = {}

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config, items) -> None:
        # To build Helm takes longer than all of these tests.
        present = {"Helm"} if go_tools.cached_path("helm").exists() else set()
        needs = {
            item: marker.args[0]
            for item in items
            for marker in item.iter_markers("needs")
            if marker.args[0] not in present
        }
        items[:] = [item for item in items if item not in needs]
        config.hook.pytest_deselected(items=list(needs))
        self.left_out = dict(Counter(needs.values()))
        getattr(config, "workeroutput", {})["left_out"] = self.left_out

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node) -> None:
        """With xdist, only the workers collect. One that crashed has no output."""
        self.left_out |= getattr(node, "workeroutput", {}).get("left_out", {})

    def pytest_terminal_summary(self, terminalreporter) -> None:
        for what, count in sorted(self.left_out.items()):
            terminalreporter.write_line(f"left to `make test`: {count} tests that need {what}")
