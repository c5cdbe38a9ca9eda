"""The operator's commands for the upgrade of this pod."""

import logging
from dataclasses import dataclass
from http import HTTPStatus

import msgspec
from aiohttp import web

from hotupgrade_agent.driver.pod_upgrade import PodUpgrade
from hotupgrade_agent.launcher.client import Launcher, LauncherUnreachable, serving_revision
from hotupgrade_agent.server.messages import Refused, read
from hotupgrade_agent.server.status_api import StatusApi
from hotupgrade_agent.server.target import Target
from hotupgrade_agent.store import Store
from hotupgrade_agent.upgrade import stop_first
from hotupgrade_agent.upgrade.journal import Journal, is_outdated
from hotupgrade_api.agent_messages import (
    FINAL,
    AgentErrorCode,
    PermitRequest,
    PodState,
    PromoteRequest,
    RollbackRequest,
    TargetedCommand,
    UpgradeCommand,
    WeightRequest,
)
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.revision import program_of, revision_of

log = logging.getLogger("hotupgrade.agent")


@dataclass(frozen=True)
class UpgradeApi:
    target: Target
    store: Store
    launcher: Launcher
    upgrade: PodUpgrade
    status: StatusApi

    async def begin(self, request: web.Request) -> web.Response:
        command = self._with_artifact(self.target.checked(await read(request, UpgradeCommand)))
        if self._is_known(command):
            return await self.status.answer(request)
        journal = self.upgrade.journal
        try:
            launcher = await self.launcher.status()
        except LauncherUnreachable as error:
            raise Refused(AgentErrorCode.UNAVAILABLE, str(error)) from error
        if journal is not self.upgrade.journal:  # another upgrade has outdated that status
            return await self.begin(request)
        is_displaced = launcher.pairing and serving_revision(launcher) != self.store.current()
        if is_displaced and not launcher.hot_capable:  # even its rollback would commit what serves
            raise Refused(AgentErrorCode.CONFLICT, f"cannot start {command.id}: {launcher.reason}")
        log.info(
            "audit: upgrade %s to revision %s (%s)", command.id, command.revision, command.version
        )
        await self.upgrade.begin(command, serving_revision(launcher))
        return await self.status.answer(request, HTTPStatus.ACCEPTED)

    def _with_artifact(self, command: UpgradeCommand) -> UpgradeCommand:
        """Adds the artifact if its revision is already staged. Raises Refused if the revision is
        not the artifact's: the operator would believe that the pod runs something else."""
        if command.artifact is None and program_of(command.revision) != IMAGE_REVISION:
            record = self.store.revision(command.revision)
            if record is None or record.artifact is None:
                why = f"cannot start {command.id}: revision {command.revision} is not staged here"
                raise Refused(AgentErrorCode.CONFLICT, why)
            command = msgspec.structs.replace(command, artifact=record.artifact)
        own = revision_of(command.artifact)
        if program_of(command.revision) != own:
            why = f"its artifact is revision {own}, not {command.revision}"
            raise Refused(AgentErrorCode.INVALID, f"cannot start {command.id}: {why}")
        return command

    def _is_known(self, command: UpgradeCommand) -> bool:
        """Whether the journal is already about this command. Raises Refused if another upgrade is
        not finished, or was sent later."""
        journal = self.upgrade.journal
        if journal is None or journal.reported.id == command.id:
            return journal is not None
        if journal.reported.state not in FINAL:
            raise Refused(
                AgentErrorCode.BUSY,
                f"cannot start {command.id}: {journal.command.id} is {journal.progress.state}",
            )
        if is_outdated(command, journal):
            why = f"cannot start {command.id}: {journal.reported.id} came after it"
            raise Refused(AgentErrorCode.CONFLICT, why)
        return False

    async def set_weight(self, request: web.Request) -> web.Response:
        command = self.target.checked(await read(request, WeightRequest))
        journal = self._journal_of(command, set(PodState) - {PodState.HOLDING}, "set the weight")
        if command.weight == journal.weight and (journal.retire or not command.retire):
            return await self.status.answer(request)
        _check_newest(command.seen, journal, "set the weight")
        log.info("audit: weight %d for %s", command.weight, command.id)
        await self.upgrade.set_weight(command.weight, command.retire)
        return await self.status.answer(request)

    async def permit(self, request: web.Request) -> web.Response:
        command = self.target.checked(await read(request, PermitRequest))
        journal = self._journal_of(command, {*FINAL, PodState.ROLLING_BACK}, "permit")
        if command.permit is stop_first.progress_of(journal).permit:
            return await self.status.answer(request)
        _check_newest(command.seen, journal, "permit")
        log.info("audit: permit %s to %s", command.id, command.permit)
        await self.upgrade.permit(command.permit, command.service_ports)
        return await self.status.answer(request)

    async def promote(self, request: web.Request) -> web.Response:
        command = self.target.checked(await read(request, PromoteRequest))
        journal = self._journal_of(command, {PodState.FAILED, PodState.ROLLING_BACK}, "promote")
        if journal.promote and (command.prove or not journal.prove):
            return await self.status.answer(request)
        _check_newest(command.seen, journal, "promote")
        log.info("audit: promote %s", command.id)
        await self.upgrade.promote(command.prove, command.proven_ports)
        return await self.status.answer(request)

    async def roll_back(self, request: web.Request) -> web.Response:
        command = self.target.checked(await read(request, RollbackRequest))
        too_late = {PodState.COMMITTING, PodState.RETURNING, PodState.COMMITTED}
        if self._journal_of(command, too_late, "roll back").failure is None:
            log.info("audit: roll back %s: %s", command.id, command.message)
            await self.upgrade.roll_back(command.message)
        return await self.status.answer(request)

    def _journal_of(
        self, command: TargetedCommand, impossible: set[PodState], verb: str
    ) -> Journal:
        """Raises Refused if the journal is about another upgrade, or in one of these states."""
        journal = self.upgrade.journal
        if journal is None or journal.reported.id != command.id:
            raise Refused(AgentErrorCode.CONFLICT, f"cannot {verb}: no upgrade {command.id} here")
        if journal.reported.state in impossible:
            raise Refused(
                AgentErrorCode.CONFLICT, f"cannot {verb}: the upgrade is {journal.reported.state}"
            )
        return journal


def _check_newest(seen: int | None, journal: Journal, verb: str) -> None:
    """seen: how many commands the sender knew of. Commands can arrive in another order than they
    were sent."""
    if seen not in (None, journal.progress.commands):
        raise Refused(AgentErrorCode.CONFLICT, f"cannot {verb}: another command came since")
