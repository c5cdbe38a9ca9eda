"""Pure: when a server of the old version may answer a call that the new version makes during the
dark probe. docs/limits.md, "Servers that call each other", has the cases."""

from hotupgrade_api.handoff import Handoff
from hotupgrade_api.launcher_messages import LauncherStatus, Mode, ProcessGeneration, ProcessState
from hotupgrade_api.resource_status import PreflightLevel

CONSEQUENCE = "the old version may answer, and only the probes after the flip test the new one"


def old_version_may_answer(
    launcher: LauncherStatus, handoff: Handoff
) -> tuple[PreflightLevel, str] | None:
    """A warning if the program's listeners suggest such calls. If they are only possible, a note
    that passes. None if the launcher keeps every call within its version."""
    serving = [each for each in launcher.generations if each.state is ProcessState.SERVING]
    if not serving or launcher.mode is Mode.PLAIN:
        return None
    sockets = serving[-1].sockets
    datagrams = [socket for socket in sockets if socket.takes_datagrams]
    why = _why_not_separated(launcher.mode, serving[-1], handoff)
    if not why and not datagrams:
        return None
    if why and len(sockets) - len(datagrams) > 1:
        calls = "if one server of the program calls another"
        return PreflightLevel.WARN, f"{why}: {calls} during the dark probe, {CONSEQUENCE}"
    local = [socket.address for socket in datagrams if socket.is_local]
    if local and len(sockets) > 1:
        return PreflightLevel.WARN, _datagrams(local[0])
    if why:
        calls = "if the program calls itself"
        return PreflightLevel.PASSED, f"{why}: {calls} during the dark probe, {CONSEQUENCE}"
    return PreflightLevel.PASSED, _datagrams(datagrams[0].address)


def _why_not_separated(mode: Mode, process: ProcessGeneration, handoff: Handoff) -> str:
    if mode is not Mode.TRANSPARENT:
        return f"the mode is {mode.value}"
    if not handoff.calls_itself:
        return "spec.handoff.callsItself is false"
    if process.hidden:
        return "the launcher may not inspect all processes of the program"
    return ""


def _datagrams(address: str) -> str:
    return f"if the program sends to {address} during the dark probe, {CONSEQUENCE}"
