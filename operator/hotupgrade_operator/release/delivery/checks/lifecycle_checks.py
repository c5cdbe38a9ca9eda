"""Checks that the probes can reach the new process, and that the old process stops as its pod
would.

spec.health replaces each probe that cannot reach the new process. What an exec probe connects to is
known only when it runs; if it misses the new process, the agent reports a failed hand-over.
"""

from collections.abc import Collection, Iterator

from hotupgrade_api.handoff import KeptConnections
from hotupgrade_api.injection_record import SharedState
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.default_probes import unusable_notes
from hotupgrade_operator.objects.kube.pod_template import POD_SPEC, Container, Probe
from hotupgrade_operator.objects.kube.termination import Termination
from hotupgrade_operator.objects.probe_command import cleared_state
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.model.delivery import Finding
from hotupgrade_operator.release.model.image_source import scope_image_command
from hotupgrade_operator.release.model.wanted import AssessedPod

CANNOT_ASK = "cannot ask the new process"
SET_HEALTH = "set spec.health with httpGet, grpc or exec to stand in for it"
SET_IGNORE = "set spec.handoff.podTermination to Ignore if the old process can do without it"
SAME_SOCKETS = f"{CANNOT_ASK}: in mode Signal, both accept from the same sockets"
TLS_PORT_NAMES = {"https", "tls", "ssl", "grpcs", "wss", "websecure"}  # also between hyphens


def probes(facts: Facts) -> Iterator[Finding]:
    app, health, by_signal = facts.app, facts.spec.health, facts.spec.handoff.signal is not None
    if by_signal and health.exec is not None:
        yield Finding("spec.health.exec", SAME_SOCKETS, "use httpGet")
    yield from _unusable_probes(facts, (None, SharedState.POD_FILES), SET_HEALTH)
    for name, probe in _probes_of(app) if by_signal and not health.replaces_probes else ():
        if probe.exec is not None:
            yield Finding(f"{app.path}.{name}.exec", SAME_SOCKETS, SET_HEALTH)


def probes_of_processes(facts: Facts) -> Iterator[Finding]:
    return _unusable_probes(
        facts, (SharedState.PROCESSES,), f"{SET_HEALTH}, or let the app stop first"
    )


def probes_of_files(facts: Facts) -> Iterator[Finding]:
    command = f"{scope_image_command(facts.spec.workload_ref)} --overlap Never"
    return _unusable_probes(facts, (SharedState.FILES,), f"{SET_HEALTH}, or run: {command}")


def _unusable_probes(
    facts: Facts, states: Collection[SharedState | None], remedy: str
) -> Iterator[Finding]:
    app, workload = facts.app, facts.workload
    notes = {} if facts.spec.health.replaces_probes else workload.unusable_probes.get(app.name, {})
    for name, probe in _probes_of(app):
        if name in notes and workload.shared_state.get(app.name, {}).get(name) in states:
            field = f"{app.path}.{name}{'' if probe.exec is None else '.exec'}"
            yield Finding(field, f"{CANNOT_ASK}: {notes[name]}", remedy)


def exec_probes(facts: Facts) -> Iterator[Finding]:
    app, notes = facts.app, facts.workload.unusable_probes.get(facts.app.name, {})
    if facts.spec.health.replaces_probes or facts.spec.handoff.signal is not None:
        return
    for name, probe in _probes_of(app):
        if probe.exec is not None and name not in notes:
            why = "must connect to the app; if it does not, each release replaces the pods"
            yield Finding(f"{app.path}.{name}.exec", why, warning=True)


def post_start(facts: Facts) -> Iterator[Finding]:
    """With a keeper the container starts again, and the launcher runs the hook."""
    hook = facts.app.lifecycle.post_start
    if hook.exec is not None or hook.sleep is not None:
        field = f"{facts.app.path}.lifecycle.postStart.{hook.kind or 'sleep'}"
        command = f"{scope_image_command(facts.spec.workload_ref)} --overlap Never"
        remedy = f"move it into the command, or run: {command}"
        yield Finding(field, "runs only when a container starts", remedy)


def post_start_request(facts: Facts) -> Iterator[Finding]:
    """The launcher would not see the hook finish, and the kubelet changes no image while it waits
    for the hook."""
    if (kind := facts.app.lifecycle.post_start.kind) not in ("", "exec"):
        why = "is sent by the kubelet, whose request would wait with the clients"
        remedy = "move it into the command, or into a hook of kind exec"
        yield Finding(f"{facts.app.path}.lifecycle.postStart.{kind}", why, remedy)


def pre_stop_request(facts: Facts) -> Iterator[Finding]:
    """A process that stops first is the only one in its pod, so a hook's command cannot reach the
    new process."""
    return pre_stop_hook(facts, stops_first=True)


def pre_stop_of_replica(facts: Facts) -> Iterator[Finding]:
    """With scope Path, new connections are already waiting when the hook starts, but a failover
    needs them. With scope Image, Redis with Sentinel has more failovers than in a rolling
    update."""
    has_command = Termination(facts.app.lifecycle.pre_stop).command(facts.spec.handoff)
    if has_command and facts.rules.is_ordered and facts.replicas > 1 and not facts.begun:
        why = "may start a failover, for which the other replicas expect the pod to be replaced"
        yield Finding(f"{facts.app.path}.lifecycle.preStop.exec", why)


def pre_stop_hook(facts: Facts, stops_first: bool = False) -> Iterator[Finding]:
    grace = facts.pod.termination_grace_period_seconds
    asked = Termination(facts.app.lifecycle.pre_stop, grace)
    if found := asked.obstacle(facts.spec.handoff, stops_first):
        field, why = found
        parent = facts.app.path if field.startswith("lifecycle.") else POD_SPEC
        yield Finding(f"{parent}.{field}", why, SET_IGNORE)


def app_terminates_tls(facts: Facts) -> Iterator[Finding]:
    """A preStop sleep gives proxies time to stop using a pod that has left its Services. In a
    side-by-side upgrade, the pod stays in its Services, and moving the connections to the new
    process has the same effect. But TLS connections cannot be moved, so a request could fail when
    the old process closes one. Without the sleep, the same can happen in a rolling update."""
    handoff, app = facts.spec.handoff, facts.app
    if facts.begun or handoff.kept_connections is KeptConnections.LEAVE:
        return
    if Termination(app.lifecycle.pre_stop).stop_delay(handoff) and (field := _sign_of_tls(app)):
        why = (
            "shows that the app terminates TLS itself, so proxies would use their connections to "
            "the old process despite the preStop sleep"
        )
        remedy = "set spec.handoff.keptConnections to Leave if its clients repeat a failed request"
        yield Finding(f"{app.path}.{field}", why, remedy)


def _sign_of_tls(app: Container) -> str:
    """Returns the field that shows that the app terminates TLS. A port for metrics does not count,
    because it serves no client traffic."""
    for name, probe in _probes_of(app):
        if probe.http_get is not None and probe.http_get.scheme == "HTTPS":
            return f"{name}.httpGet.scheme"
    for port in app.ports:
        is_named = not TLS_PORT_NAMES.isdisjoint(port.name.split("-"))
        if (is_named or str(port.container_port).endswith("443")) and "metrics" not in port.name:
            return f"ports[containerPort={port.container_port}]"
    return ""


def unusable_probe_or_hook(spec: HotUpgradeSpec, pod: AssessedPod) -> str:
    """Checks the probes and hooks of a running pod, which may differ from the template's."""
    stops_first = not pod.may_overlap
    by_kubelet = stops_first and pod.twin is not None and not pod.restarts_in_place
    if not by_kubelet and (found := pod.termination.obstacle(spec.handoff, stops_first)):
        return f"{pod.name}: {Finding(*found, SET_IGNORE).text}"
    notes = unusable_notes(pod.probe_note, pod.liveness_note, pod.startup_note)
    cleared = cleared_state(stop=stops_first, new_container=by_kubelet)
    notes |= {
        name: f"it would see the {state} of the old one"
        for name, state in pod.record.shared_state.items()
        if state not in cleared
    }
    if not notes or spec.health.replaces_probes:
        return ""
    name, note = next(iter(notes.items()))
    return f"{pod.name}: {name} {CANNOT_ASK}: {note}; {SET_HEALTH}"


def _probes_of(app: Container) -> tuple[tuple[str, Probe], ...]:
    return (
        ("readinessProbe", app.readiness_probe),
        ("livenessProbe", app.liveness_probe),
        ("startupProbe", app.startup_probe),
    )
