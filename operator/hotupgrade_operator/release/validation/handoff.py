"""Validates spec.handoff for the modes Activation and Signal."""

import ipaddress
import posixpath
import re
from collections.abc import Collection, Iterator

from hotupgrade_api.handoff import Activation, Handoff, HandoffMode, KeptConnections, SignalProfile
from hotupgrade_api.resource import HotUpgradeSpec

ADDRESS = re.compile(r"(?:tcp|udp)://(?:\[([0-9A-Fa-f:.]+)\]|([0-9.]+)):([0-9]{1,5})")
PATH = re.compile(r"/[^/\0].*")
MAX_PATH = 107  # bytes; unix(7)
RESTART_EPOCH = "--restart-epoch"


def activation_problem(activation: Activation | None) -> str:
    return next(_address_problems(activation), "") if activation else ""


def kept_connections_problem(handoff: Handoff) -> str:
    transparent = handoff.mode in (HandoffMode.AUTO, HandoffMode.TRANSPARENT)
    if transparent or handoff.kept_connections is KeptConnections.LEAVE:
        return ""
    return f"spec.handoff.keptConnections is Move: must be Leave in mode {handoff.mode}"


def signal_problem(spec: HotUpgradeSpec) -> str:
    """In mode Signal the program hands over all its connections at once."""
    if spec.handoff.signal is not None and spec.strategy.early_start is not None:
        return (
            "spec.strategy.earlyStart is set: must not be set in mode Signal, where a new process "
            "gets users as soon as it runs"
        )
    if spec.handoff.signal is None or spec.traffic_routing is not None:
        return ""
    for index, step in enumerate(spec.strategy.steps):
        if step.set_weight not in (None, 100):
            return (
                f"spec.strategy.steps[{index}].setWeight is {step.set_weight}: must be 100 in mode "
                "Signal without spec.trafficRouting; use setPods"
            )
    return ""


def restart_epoch(spec: HotUpgradeSpec, words: Collection[str]) -> str:
    """Returns the word of the app's command that sets Envoy's restart epoch, if one does. None may,
    because the launcher sets it for each process."""
    signal = spec.handoff.signal
    if signal is None or signal.profile is not SignalProfile.ENVOY:
        return ""
    return next((word for word in words if word.startswith(RESTART_EPOCH)), "")


def _address_problems(activation: Activation) -> Iterator[str]:
    seen: dict[str, int] = {}
    for index, socket in enumerate(activation.listen):
        where = f"spec.handoff.activation.listen[{index}].address"
        if not _is_address(socket.address):
            yield (
                f"{where} is {socket.address!r}: must be an address such as tcp://0.0.0.0:8080, "
                "tcp://[::]:8080 (IPv4 and IPv6) or unix:///run/app.sock"
            )
        if socket.address in seen:
            yield f"{where} is the same as that of listen[{seen[socket.address]}]: must be unique"
        seen[socket.address] = index


def _is_address(text: str) -> bool:
    path = text.removeprefix("unix://")
    if path != text:
        normal = PATH.fullmatch(path) is not None and path == posixpath.normpath(path)
        return normal and len(path.encode()) <= MAX_PATH
    found = ADDRESS.fullmatch(text)
    if found is None or not 0 < int(found[3]) < 1 << 16:
        return False
    try:
        version = ipaddress.ip_address(found[1] or found[2]).version
    except ValueError:
        return False
    return version == (6 if found[1] else 4)
