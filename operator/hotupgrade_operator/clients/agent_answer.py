"""Pure: reads the status that an agent sends. The agent may be hostile.

The operator keeps the last status of each agent. So of a long one it keeps only what it uses, and
that has a limit: the pods of one namespace must not take the memory of the others.
"""

import msgspec

from hotupgrade_api.agent_messages import AgentStatus
from hotupgrade_api.http_url import without_secrets
from hotupgrade_api.json_input import decode
from hotupgrade_api.launcher_messages import LauncherStatus

MAX_KEPT_BYTES = 32 << 10  # decoded, they take up to ten times as much
MAX_SERVERS = 2  # of a process, and as many for UDP; preflight asks whether there are several


def read_status(raw: bytes) -> AgentStatus:
    """Removes secrets from URLs: older agents quote whole ones. Raises msgspec.DecodeError."""
    answer = decode(raw, AgentStatus)
    if answer.progress is not None:
        message = without_secrets(answer.progress.message)
        progress = msgspec.structs.replace(answer.progress, message=message)
        answer = msgspec.structs.replace(answer, progress=progress)
    return answer if len(raw) <= MAX_KEPT_BYTES else _shortened(answer)


def _shortened(answer: AgentStatus) -> AgentStatus:
    """A server with thousands of ports has a long status, too."""
    if answer.launcher is not None:
        launcher = _with_few_sockets(answer.launcher)
        answer = msgspec.structs.replace(answer, launcher=launcher)
    if len(msgspec.json.encode(answer)) > MAX_KEPT_BYTES:
        raise msgspec.DecodeError(f"more than {MAX_KEPT_BYTES} bytes besides the sockets")
    return answer


def _with_few_sockets(launcher: LauncherStatus) -> LauncherStatus:
    processes = []
    for process in launcher.generations:
        servers = [each for each in process.sockets if not each.takes_datagrams]
        datagrams = [each for each in process.sockets if each.takes_datagrams]
        datagrams.sort(key=lambda each: not each.is_local)
        kept = servers[:MAX_SERVERS] + datagrams[:MAX_SERVERS]
        processes.append(msgspec.structs.replace(process, sockets=kept))
    return msgspec.structs.replace(launcher, generations=processes)
