"""Finds pods that an older spec has injected. A hot upgrade of such a pod would ignore the present
spec.

Some fields of the spec only take effect when a launcher starts. The specs are compared, not the
launchers' options: a release of hotupgrade with other defaults is no reason to replace a pod.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from msgspec.structs import replace

from hotupgrade_api.artifact import is_whole_image
from hotupgrade_api.handoff import Activation, Handoff, HandoffMode
from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.launcher_status import Mode
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.kube.object_references import watched_kinds
from hotupgrade_operator.release.model.observation import UNREADABLE_SPEC, PodObservation

# A launcher handles each of these as a stop, whatever its options are.
USUAL_STOP_SIGNALS = ("SIGTERM", "SIGINT", "SIGQUIT")
RESTART = "(kubectl rollout restart)"


def launcher_settings(handoff: Handoff) -> Handoff:
    """Keeps only the fields that take effect when a launcher starts. The others get defaults."""
    default, stop = Handoff(), handoff.stop_signal
    return Handoff(
        stop_signal=default.stop_signal if stop in USUAL_STOP_SIGNALS else stop,
        reopen_signal=handoff.reopen_signal,
        exclude_ports=sorted(handoff.exclude_ports),
        exclude_unix_sockets=handoff.exclude_unix_sockets,
        calls_itself=handoff.calls_itself,
        restart_in_place=handoff.restart_in_place,
        activation=handoff.activation,
        signal=handoff.signal,
    )


def missing_launcher(record: InjectionRecord, spec: HotUpgradeSpec) -> str:
    """Says why the app's container has no launcher, if a new pod would get one."""
    if record.suspended:
        return f"it was created while injection was suspended {RESTART}"
    other_container = spec.container not in ("", record.container)
    if record.refused and record.lacks:
        if other_container or (record.lacks == "command" and spec.command):
            field = f"spec.{record.lacks}"
            return f"it was created before {field} was set; a new pod gets a launcher {RESTART}"
        if record.command_of_image:
            return f"{record.refused}; a new pod may get a launcher {RESTART}"
    elif record.container and other_container:
        return (
            f"its launcher is in container {record.container}, spec.container is {spec.container}; "
            f"a new pod has it there {RESTART}"
        )
    return ""


@dataclass(frozen=True)
class Drift:
    """What the spec has changed since a pod was injected. Pods with the same record share one
    instance."""

    missing: str  # see `missing_launcher`
    for_handover: str  # why a hand-over would not be as the spec says
    settings: str  # see `outdated_settings`


def find_drift(record: InjectionRecord, spec: HotUpgradeSpec) -> Drift:
    why, secret = "", spec.artifact.secret_ref if spec.artifact else None
    if field := next(_changed_for_handover(record, spec), ""):
        why = f"its launcher was started with another {field}; a new pod's has this one {RESTART}"
    elif secret and secret.name not in ("", *record.secrets):
        what = f"Secret {secret.name} of spec.artifact.secretRef"
        why = f"it was created without {what}; a new pod has it {RESTART}"
    return Drift(missing_launcher(record, spec), why, outdated_settings(record, spec))


def why_incapable(pod: PodObservation, spec: HotUpgradeSpec, drift: Drift) -> str:
    """Says why the pod cannot go hot with this spec, although its agent says that it can."""
    agent, mode = pod.agent, spec.handoff.mode
    if spec is UNREADABLE_SPEC or not (agent and agent.hot_capable and agent.launcher):
        return ""
    if mode is not HandoffMode.AUTO and agent.mode != Mode[mode.name]:  # a container keeps its mode
        text = f"its launcher runs in mode {agent.mode}, spec.handoff.mode is {mode.value}"
        return f"{text}; a new pod runs in that one {RESTART}"
    return drift.for_handover


def outdated_settings(record: InjectionRecord, spec: HotUpgradeSpec) -> str:
    """Names the changed fields that the launcher does not know, and a hand-over does not need."""
    if record.handoff is None:
        return ""
    was, now = (
        _settings_outside_handover(record.handoff),
        _settings_outside_handover(launcher_settings(spec.handoff)),
    )
    fields = ", ".join(f"spec.handoff.{name}" for name in now if now[name] != was[name])
    if fields:
        return f"its launcher was started with another {fields} {RESTART}"
    unwatched = " or ".join(k for k in watched_kinds(spec.restart_on) if k not in record.restart_on)
    if unwatched:
        return f"it was created before spec.restartOn, so it misses a changed {unwatched} {RESTART}"
    return ""


def _changed_for_handover(record: InjectionRecord, spec: HotUpgradeSpec) -> Iterator[str]:
    """Names the changed fields that a hand-over needs. A removed setting is harmless."""
    has_ours = record.command or record.command_of_image
    if has_ours and spec.command and record.command != spec.command:
        yield "spec.command"
    if record.twin and spec.artifact is not None and not is_whole_image(spec.artifact):
        yield "spec.artifact.source.oci.scope"
    was, now = record.handoff, launcher_settings(spec.handoff)
    if was is None:
        return
    if now.exclude_ports != was.exclude_ports:
        yield "spec.handoff.excludePorts"
    if now.exclude_unix_sockets != was.exclude_unix_sockets:
        yield "spec.handoff.excludeUnixSockets"
    if now.activation and _sockets(now.activation) != _sockets(was.activation):
        yield "spec.handoff.activation"
    if now.signal and now.signal != was.signal:
        yield "spec.handoff.signal"


def _sockets(activation: Activation | None) -> Activation | None:
    return activation and replace(activation, watchdog_seconds=0)


def _settings_outside_handover(handoff: Handoff) -> dict[str, object]:
    """The settings that a hand-over does not need, by their names in the spec."""
    watchdog = handoff.activation.watchdog_seconds if handoff.activation else 0
    return {
        "stopSignal": handoff.stop_signal,
        "reopenSignal": handoff.reopen_signal,
        "callsItself": handoff.calls_itself,
        "restartInPlace": handoff.restart_in_place,
        "activation.watchdogSeconds": watchdog,
    }
