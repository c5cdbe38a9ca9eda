"""Runs the health checks of the new process."""

import asyncio
from collections.abc import Callable
from functools import partial

from hotupgrade_agent.launcher.client import Launcher
from hotupgrade_agent.probe.checks import Check, checks, startup_check
from hotupgrade_agent.probe.probe import generation_of, probe
from hotupgrade_agent.upgrade.failure import Failed
from hotupgrade_agent.upgrade.journal import Journal
from hotupgrade_agent.upgrade.next_action import next_action
from hotupgrade_api.agent_messages import FailureReason, HealthDefault
from hotupgrade_api.launcher_messages import LauncherStatus


class HealthChecker:
    """Each method raises Failed if the launcher has rolled the upgrade back."""

    def __init__(self, launcher: Launcher, default: HealthDefault, pod_ip: str = "") -> None:
        """pod_ip: empty if unknown."""
        self._launcher = launcher
        self._default = default
        self._pod_ip = pod_ip
        self.startup = default.startup

    def checks(self, journal: Journal, status: LauncherStatus) -> tuple[Check, ...]:
        return checks(journal.command.health, self._default, status)

    async def probe_once(self, journal: Journal, status: LauncherStatus) -> str:
        """Runs every check once, in parallel. Returns the first problem, or an empty text."""
        checks = self.checks(journal, status)
        problems = await asyncio.gather(*(self._probe(journal, c, status) for c in checks))
        return next(filter(None, problems), "")

    async def probe_startup(self, journal: Journal, status: LauncherStatus) -> str:
        """Sends the startup probe once, if there is one. Returns its problem, or an empty text."""
        check = startup_check(self.startup, status)
        return await self._probe(journal, check, status) if check else ""

    async def keep_probing(self, journal: Journal, healthy: asyncio.Event) -> None:
        """Until a check fails `failureThreshold` times in a row. The checks run independently: one
        that hangs does not delay the others. `healthy` is set while the last result of every check
        is good."""
        checks = self.checks(journal, await self._launcher.status())
        unhealthy = set(range(len(checks)))  # until the first result

        def record(number: int, problem: str) -> None:
            (unhealthy.add if problem else unhealthy.discard)(number)
            (healthy.clear if unhealthy else healthy.set)()

        try:
            async with asyncio.TaskGroup() as group:
                for number, check in enumerate(checks):
                    group.create_task(self._repeat(journal, check, partial(record, number)))
        except ExceptionGroup as failed:
            raise failed.exceptions[0] from failed

    async def _repeat(self, journal: Journal, check: Check, record: Callable[[str], None]) -> None:
        failures = 0
        while True:
            problem = await self._probe(journal, check, await self._launcher.status())
            record(problem)
            failures = failures + 1 if problem else 0
            if failures >= check.health.failure_threshold:
                raise Failed(FailureReason.PROBE_FAILED, f"the new process {problem}")
            await asyncio.sleep(check.health.period_seconds)

    async def _probe(self, journal: Journal, check: Check, status: LauncherStatus) -> str:
        next_action(journal, status)  # raises Failed after a rollback by the launcher
        number = status.upgrade.generation if status.upgrade else 0
        generation = generation_of(status, number)
        if generation is None:
            return "has exited"
        result = await probe(check.health, generation, self._pod_ip)
        return result.problem and result.problem + check.suffix
