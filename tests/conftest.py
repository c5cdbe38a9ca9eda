"""Restores signals for the tests. In CI, a skipped test fails the run."""

import os
import signal

import pytest


def pytest_configure() -> None:
    """A shell or perf can make its command ignore these signals. The processes of a test would
    inherit that, unlike those of a container."""
    for number, handler in (
        (signal.SIGINT, signal.default_int_handler),
        (signal.SIGQUIT, signal.SIG_DFL),
        (signal.SIGUSR2, signal.SIG_DFL),
    ):
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, handler)


def pytest_sessionfinish(session: pytest.Session) -> None:
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    if os.environ.get("CI") and reporter is not None:
        skipped = [*reporter.stats.get("skipped", []), *reporter.stats.get("xfailed", [])]
        if skipped:
            print(f"\n{len(skipped)} skipped in CI: every test must run there")
            session.exitstatus = pytest.ExitCode.TESTS_FAILED
