"""Replaces a launcher of another version by the one in this agent's image.

After a change of the agent's image, the kubelet restarts only the agent's container. The launcher
in the app's container keeps running, and replaces itself in its own process (`reexec`).
"""

import asyncio
import hashlib
import logging
from collections.abc import Sequence
from enum import Enum
from pathlib import Path

from hotupgrade_agent.install import install
from hotupgrade_agent.launcher.client import LauncherClient, LauncherRefused, LauncherUnreachable
from hotupgrade_agent.store import Store
from hotupgrade_agent.upgrade.next_action import unfinished_upgrade
from hotupgrade_api.launcher_commands import ReexecCommand
from hotupgrade_api.launcher_messages import LauncherErrorCode
from hotupgrade_api.launcher_status import LauncherStatus
from hotupgrade_api.store_records import LAUNCHER
from hotupgrade_api.twin import Part

log = logging.getLogger("hotupgrade.agent")

RETRY_SECONDS = 30.0
# A retry would get the same answer. INVALID: the launcher does not know reexec. UNSUPPORTED: its
# mode cannot do it. REFUSED: it does not trust the file, or the file cannot read its state.
PERMANENT_ERRORS = {
    LauncherErrorCode.INVALID,
    LauncherErrorCode.UNSUPPORTED,
    LauncherErrorCode.REFUSED,
}


class Step(Enum):
    DONE = "done"
    WAIT = "wait"
    REPLACE = "replace"


def next_step(status: LauncherStatus, version: str) -> Step:
    """Pure. An upgrade is finished first: the replacement would close its connections."""
    if status.launcher_version == version:
        return Step.DONE
    is_linked = status.pairing is not None and status.pairing.part in (Part.GIVING, Part.TAKING)
    if is_linked or unfinished_upgrade(status):
        return Step.WAIT
    return Step.REPLACE


async def version_of(binary: Path) -> str:
    """The output of `hotupgrade-launcher version`; empty if it fails."""
    process = await asyncio.create_subprocess_exec(
        binary, "version", stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.DEVNULL
    )
    output, _ = await process.communicate()
    return output.decode(errors="replace").strip()


async def update(launchers: Sequence[LauncherClient], store: Store, binary: Path) -> None:
    """Updates the launchers one after the other, because each update copies the file to the same
    path."""
    version = await version_of(binary)
    for launcher in launchers:
        await _update(launcher, store, binary, version)


async def _update(launcher: LauncherClient, store: Store, binary: Path, version: str) -> None:
    """Retries until the launcher has this binary's version, or refuses it permanently."""
    logged = ""
    while version:
        try:
            step = next_step(status := await launcher.status(), version)
            if step is Step.REPLACE:
                log.info("audit: launcher %s is replaced by %s", status.launcher_version, version)
                step = next_step(await _replace(launcher, store, binary), version)
            if step is Step.DONE:
                return
        except LauncherUnreachable as error:  # usual in a new pod, whose agent starts first
            log.debug("cannot ask the launcher for its version: %s", error)
        except OSError as error:  # the store is full, perhaps
            log.warning("cannot update the launcher: %s", error)
        except LauncherRefused as error:
            if str(error) != logged:
                log.warning("the launcher stays at its version: %s", error)
            if error.code in PERMANENT_ERRORS:
                return
            logged = str(error)
        await asyncio.sleep(RETRY_SECONDS)


async def _replace(launcher: LauncherClient, store: Store, binary: Path) -> LauncherStatus:
    """Copies the file to the store, where the app's container finds it, also at its next start."""
    file = await asyncio.to_thread(install, store.root, LAUNCHER, binary)
    with file.open("rb") as opened:
        sha256 = hashlib.file_digest(opened, "sha256").hexdigest()
    return await launcher.call(ReexecCommand(file=str(file), sha256=sha256))
