"""What an agent that has upgraded nothing keeps in memory."""

import subprocess
import sys

SERVES = """
import sys
from hotupgrade_agent.telemetry.library import import_library
import_library()
import hotupgrade_agent.driver.driver, hotupgrade_agent.verbs, hotupgrade_agent.server.server
print(*sys.modules)
"""
NEEDLESS = {
    "aiohttp",
    "cryptography",
    "hotupgrade_agent.driver.twin_steps",
    "hotupgrade_agent.fetch.staging",
    "hotupgrade_agent.upgrade.pair",
    "hotupgrade_api.spec",
    "http.server",
    "importlib.metadata",
    "urllib.request",
}


def test_agent_that_serves_has_not_imported_what_only_others_or_upgrades_need() -> None:
    command = [sys.executable, "-c", SERVES]
    loaded = subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()
    assert "hotupgrade_agent.server.server" in loaded
    assert not NEEDLESS & set(loaded)


def test_hook_for_which_a_new_pod_waits_imports_no_library() -> None:
    command = [sys.executable, "-c", "import sys, hotupgrade_agent.main; print(*sys.modules)"]
    loaded = subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()
    assert not {"asyncio", "logging", "msgspec"} & set(loaded)
