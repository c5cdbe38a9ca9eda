"""Puts the launcher's gate before the kubelet's probes, in a pod whose app is stopped first.

Nothing answers during the gap of an upgrade (hotupgrade_api.gap). Without the gate, the kubelet
would restart the container, or take the pod out of its Services. The gate's command has all of the
original probe, so removing it needs no record.
"""

import copy
from collections.abc import Iterable

import msgspec

from hotupgrade_api import pod_layout as layout
from hotupgrade_api.json_input import decode
from hotupgrade_operator.admission.launcher_command import END, gate_of
from hotupgrade_operator.admission.record import annotations_of, record_of, with_record
from hotupgrade_operator.admission.twin_probes import ACTIONS, MAX_INT32, READINESS
from hotupgrade_operator.kube.default_probes import PROTOCOLS, port_number
from hotupgrade_operator.kube.pod_spec import GATE
from hotupgrade_operator.kube.pod_template import PROBES
from hotupgrade_operator.kube.resource import Object

TIMEOUT, PORT, REQUEST = "--timeout=", "--port=", "--request="
KNOWN_FIELDS = {"port", "path", "scheme", "httpHeaders", "service"}
EXTRA_SECONDS = 5  # of the kubelet's timeout: to start the gate, also at the CPU limit
SLOW_SECONDS = 10  # for a readiness probe to fail; each pod adds that time to a release
# For a pod without a readiness probe, or with peers and a slow one. It fails only if the agent says
# so, and then within 4 s.
ADDED = {
    "exec": {"command": gate_of(READINESS)},
    "periodSeconds": 2,
    "failureThreshold": 2,
    "timeoutSeconds": 60,
}
ONCE = f"--once={layout.SOCKET_DIR}/passed"  # the volume is emptied when the node restarts
CANNOT_GATE = (
    "a probe cannot be sent from inside of the pod, which stopping first needs: it must have no "
    "host, mode or protocol, and name a port of the container"
)
POD_IP = {"name": layout.ENV_POD_IP, "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}
INSTALL = {"name": layout.ENV_INSTALL_PROBE, "value": "true"}


def can_gate(app: Object) -> bool:
    """Whether the gate can run each probe of this container as the kubelet would."""
    return all(_words(name, app[name], app) for name in PROBES if app.get(name))


def with_gate(pod: Object) -> Object:
    """pod: injected, with its twin if it gets one. The same pod if a probe cannot be gated."""
    spec, record = copy.deepcopy(pod["spec"]), record_of(pod)
    named = {each["name"]: each for each in (*spec["containers"], *spec["initContainers"])}
    app, agent = named[record.container], named[layout.AGENT_CONTAINER]
    if not (can_gate(app) and can_gate(agent)):
        return pod
    for container, name in _probes((app, agent)):
        probe = container[name]
        if not _command(probe):
            _add(container, POD_IP)
            _add(named.get(layout.BOOT_CONTAINER, agent), INSTALL)
        container[name] = {key: value for key, value in probe.items() if key not in ACTIONS} | {
            "exec": {"command": _words(name, probe, container)},
            "timeoutSeconds": min(_timeout(probe) + EXTRA_SECONDS, MAX_INT32),
        }
    if agent.get(READINESS) and READINESS not in record.probes:  # it is the app's startup probe
        agent[READINESS] |= {key: ADDED[key] for key in ("periodSeconds", "failureThreshold")}
        _command(agent[READINESS]).insert(len(GATE) + 2, ONCE)
    if not (own := app.get(READINESS) or agent.get(READINESS)):
        (agent if record.twin else app)[READINESS] = copy.deepcopy(ADDED)
    elif record.has_peers and _seconds_to_fail(own) > SLOW_SECONDS:
        named.get(record.twin, agent).setdefault(READINESS, copy.deepcopy(ADDED))
    record = msgspec.structs.replace(record, stop_first=True)
    return with_record({**pod, "spec": spec}, record, annotations_of(pod))


def without_gate(pod: Object) -> Object:
    """Undoes `with_gate`; the same pod if it has no gate. A copy of a pod may lack the record."""
    spec, record = copy.deepcopy(pod["spec"]), record_of(pod)
    containers = (*spec["containers"], *spec["initContainers"])
    for container, name in _probes(containers):
        if _command(container[name]) == gate_of(name):
            del container[name]
        else:
            container[name] = _original(container[name])
    if spec == pod["spec"]:
        return pod
    for container in containers:
        ours = [INSTALL["name"], *[POD_IP["name"]] * (container["name"] != layout.AGENT_CONTAINER)]
        if env := container.get("env"):
            container["env"] = [each for each in env if each["name"] not in ours]
    record = msgspec.structs.replace(record, stop_first=False)
    return with_record({**pod, "spec": spec}, record, annotations_of(pod))


def _probes(containers: Iterable[Object]) -> list[tuple[Object, str]]:
    return [(each, name) for each in containers for name in PROBES if each.get(name)]


def _words(name: str, probe: Object, container: Object) -> list[str]:
    """The gate's command; empty if it would not do what the kubelet does."""
    gate = gate_of(name)
    timed = [*gate, f"{TIMEOUT}{_timeout(probe)}"]
    if words := _command(probe):
        return (
            [*timed, *words[len(gate) :]] if words[: len(gate)] == gate else [*timed, END, *words]
        )
    kind = next((kind for kind in ACTIONS if probe.get(kind) is not None), "")
    action = probe.get(kind) or {}
    others = {key for key, value in action.items() if value and value != PROTOCOLS.get(key)}
    port = port_number(action.get("port", 0), container)
    if not port or others - KNOWN_FIELDS:
        return []
    # The kubelet would expand $(NAME) in a command.
    request = msgspec.json.encode({kind: action}).decode().replace("$", r"\u0024")
    return [*timed, f"{PORT}{port}", f"{REQUEST}{request}"]


def _original(probe: Object) -> Object:
    words, at = _command(probe), len(GATE) + 1
    if words[: len(GATE)] != GATE or len(words) <= at or not words[at].startswith(TIMEOUT):
        return probe
    rest = {key: value for key, value in probe.items() if key != "exec"}
    try:
        rest["timeoutSeconds"] = int(words[at].removeprefix(TIMEOUT))
        if END not in words:
            return rest | decode(words[-1].removeprefix(REQUEST), dict[str, Object])
    except (ValueError, msgspec.DecodeError):  # somebody has edited it
        return probe
    own = words[at + 1 + (words[at + 1] == ONCE) :]
    return rest | {"exec": {"command": [*words[:at], *own]}}


def _seconds_to_fail(probe: Object) -> int:
    """If the gate fails it, which takes no time."""
    return int((probe.get("failureThreshold") or 3) * (probe.get("periodSeconds") or 10))


def _timeout(probe: Object) -> int:
    return probe.get("timeoutSeconds") or 1


def _command(probe: Object) -> list[str]:
    return (probe.get("exec") or {}).get("command") or []


def _add(container: Object, variable: Object) -> None:
    """Boot and agent may share one list."""
    if all(each["name"] != variable["name"] for each in container["env"]):
        container["env"] = [*container["env"], variable]
