"""Finds what only a new pod would get, and a hot upgrade would therefore leave out.

The HotUpgrade or its workload may ask for such a thing. Or it comes from the cluster: from other
webhooks, policies, owners and nodes.
"""

from collections.abc import Iterator

from hotupgrade_api.artifact import ArtifactRequires
from hotupgrade_api.strategy import StrategyType
from hotupgrade_operator.objects.app_init_containers import TEMPORARY
from hotupgrade_operator.objects.init_command import only_copies
from hotupgrade_operator.objects.kube.node import is_older
from hotupgrade_operator.objects.kube.pod_status import LOAD_BALANCER_GATES
from hotupgrade_operator.objects.kube.pod_template import POD_SPEC, READ_ONLY_VOLUMES
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.delivery.checks.fields import FIELDS
from hotupgrade_operator.release.delivery.checks.overlap_checks import allocated_devices
from hotupgrade_operator.release.model.delivery import Finding
from hotupgrade_operator.release.model.image_source import follows_workload

SUPPORTED_PROTOCOLS = ("TCP", "UDP")
GATES_OF_OPEN_KRUISE = ("InPlaceUpdateReady", "KruisePodReady")  # they say nothing about a version
SCOPE_FIELD = "spec.artifact.source.oci.scope"
SET_SCOPE = (
    "add `scope: Image`, which needs images.whole in the chart; or `scope: Path`, if the app never "
    "reads its own files by an absolute path"
)
# OpenTelemetry's tracers and Beyla have a variable with this suffix. Its value is a path, or a glob
# for a path.
TRACED_PROGRAM = "_AUTO_TARGET_EXE"
MIN_KERNEL, MIN_KERNEL_FOR_STOP = (5, 10), (5, 19)  # versions of Linux
MAX_FIELDS = 3


def folder(facts: Facts) -> Iterator[Finding]:
    """A folder causes only a warning: a release may turn out to change one file, or to create pods
    with a twin."""
    if facts.spec.is_folder:
        why = "is not set, so a release of the app's folder replaces these pods"
        yield Finding(SCOPE_FIELD, why, SET_SCOPE, warning=True)


def rolling_strategy(facts: Facts) -> Iterator[Finding]:
    if facts.spec.strategy.type is StrategyType.ROLLING_UPDATE:
        yield Finding("", "spec.strategy.type is RollingUpdate")


def required_restart(facts: Facts) -> Iterator[Finding]:
    artifact = facts.spec.artifact
    if artifact is not None and artifact.requires is ArtifactRequires.RESTART:
        found = facts.refused_image
        yield Finding("", found.text or "spec.artifact.requires is Restart", id=found.id)


def edited_template(facts: Facts) -> Iterator[Finding]:
    if facts.workload.hold.rolls:
        yield Finding("", facts.edit.text or "spec.template has changed in more than the image")


def unreadable_template(facts: Facts) -> Iterator[Finding]:
    if facts.workload.is_unreadable:
        yield Finding("spec.template", "has a value of a type that hotupgrade does not know")


def changed_unknown_fields(facts: Facts) -> Iterator[Finding]:
    for name in sorted(facts.changed.difference(FIELDS)):
        yield Finding(name, "has changed, and this release of hotupgrade does not know it")


def present_unknown_fields(facts: Facts) -> Iterator[Finding]:
    """Unknown fields cause only a warning, because a later Kubernetes may give every workload such
    a field."""
    for name in sorted(facts.workload.fields.difference(FIELDS)):
        why = "is not known to this release of hotupgrade, so a hot upgrade may not honour it"
        yield Finding(name, why, "check its spelling, or upgrade hotupgrade", warning=True)


def readiness_gates(facts: Facts) -> Iterator[Finding]:
    """A load balancer's gate stops a rollout whose first pod fails the balancer's health check. The
    message itself contains the remedy, because a webhook usually adds the gate, and a finding about
    another webhook's change loses its `remedy`."""
    for gate in (each.condition_type for each in facts.pod.readiness_gates):
        field = f"{POD_SPEC}.readinessGates[conditionType={gate}]"
        if gate.startswith(LOAD_BALANCER_GATES):
            if not (facts.spec.health.kind or facts.begun):
                why = "waits for a health check that no new process gets unless spec.health has it"
                yield Finding(field, why)
        elif not gate.startswith(GATES_OF_OPEN_KRUISE):
            why = "keeps traffic from a new pod, and would not keep it from a new process"
            yield Finding(field, why, "use a webhook in spec.analysis instead")


def fetched_volumes(facts: Facts) -> Iterator[Finding]:
    for mount, source in facts.workload.spec.mounts(facts.app):
        field = f"{POD_SPEC}.volumes[name={mount.name}].{source.kind}"
        if source.kind == "gitRepo":
            yield Finding(field, "is cloned only for a new pod")
        elif source.pull_policy == "Always":
            yield Finding(f"{field}.pullPolicy", "is Always, and only a new pod pulls")


def prepared_files(facts: Facts) -> Iterator[Finding]:
    """Finds an init container that may give a new pod other files: from configuration that has
    changed, or by a download."""
    read = {each.name for each in facts.app.volume_mounts if each.mount_path not in TEMPORARY}
    read |= facts.app.volumes_of_variables
    used = facts.workload.objects
    for init in facts.pod.init_containers:
        mounts = facts.workload.spec.writable_mounts(init)
        written = [m.name for m, source in mounts if m.name in read and source.kind == "emptyDir"]
        runs_again = init.is_sidecar or init.name in facts.reruns.names
        objects = used.get(init.name)
        if written and not runs_again and (objects or not only_copies(init)):
            source = f" from {objects[0]}" if objects else ""
            why = f"writes the volume {written[0]}{source} only in a new pod"
            yield Finding(init.path, why, "move that into the app's command")


def other_containers(facts: Facts) -> Iterator[Finding]:
    """See admission/injection/other_containers.py. A hot upgrade that 0.5.0 has begun continues."""
    app, every = facts.app, (*facts.pod.init_containers, *facts.pod.containers)
    same = [c for c in every if app.image and c.image == app.image and c.name != app.name]
    is_followed = facts.changes_image or follows_workload(facts.spec.artifact)
    if same and facts.spec.artifact and not (is_followed or facts.begun):
        why = "has the app's image, and gets a named version only in a new pod"
        yield Finding(same[0].path, why, "give it an image of its own if it need not change")
    elif name := facts.fixed_container:
        yield Finding("", f"container {name} keeps the named version with which its pod began")


def real_path(facts: Facts) -> Iterator[Finding]:
    """A process that a hot release starts has a path in a mirror as its /proc/PID/exe, which ends
    with the real path. A tracer that looks for the real path would silently lose the app."""
    for container in () if facts.begun else (*facts.pod.containers, *facts.pod.init_containers):
        for each in container.env:
            if each.name.endswith(TRACED_PROGRAM) and not each.value.startswith("*"):
                why = (
                    f"container {container.name} looks for the program's real path by {each.name}, "
                    "and only a container's first process has that as its /proc/PID/exe"
                )
                yield Finding("", why)


def ports(facts: Facts) -> Iterator[Finding]:
    for port in facts.app.ports:
        if port.protocol not in SUPPORTED_PROTOCOLS and facts.spec.handoff.signal is None:
            field = f"{facts.app.path}.ports[containerPort={port.container_port}]"
            yield Finding(field, f"is {port.protocol}: must be TCP or UDP to be handed over")


def twin(facts: Facts) -> Iterator[Finding]:
    """Finds what a restart of the app's container would break."""
    app = facts.app
    if facts.spec.handoff.signal is not None:
        why = "in mode Signal the app starts its successor itself, in its own container"
        yield Finding("", why, "spec.handoff.mode must be Transparent or Activation")
    if any(rule.action == "RestartAllContainers" for rule in app.restart_policy_rules):
        why = "restarts all containers when it ends, as an upgrade makes it do"
        yield Finding(app.path, why, "remove that rule")


def second_container(facts: Facts) -> Iterator[Finding]:
    """Finds what keeps the app from running in the twin. A keeper does not run it."""
    app = facts.app
    for field in allocated_devices(app):
        remedy = "use scope Path, or let the app stop first"
        yield Finding(f"{app.path}.{field}", "is given to one container", remedy)
    if app.lifecycle.pre_stop.http_get is not None:
        why = "has a preStop hook of kind httpGet, which would reach the new process"
        yield Finding(app.path, why, "it must be sleep")


def suspended_injection(facts: Facts) -> Iterator[Finding]:
    """A release that has begun is exempt, because its pods must be able to finish it or to roll
    back."""
    if facts.no_injection and not facts.begun:
        yield Finding("", f"new pods get no launcher, because {facts.no_injection}")


def added_at_start(facts: Facts) -> Iterator[Finding]:
    """Finds a wrapper or an init container that another webhook adds. In a new pod, it may fetch a
    secret that has changed since the running pods started."""
    for pod in facts.admission.pods:
        spec = pod.as_workload.spec
        if pod.is_wrapped:
            why = (
                "is wrapped by another webhook in a program that runs only when a container starts"
            )
            yield Finding(f"{facts.app.path}.command", why)
        app = spec.app(facts.app.name)
        read = {each.name for each in app.volume_mounts} | app.volumes_of_variables
        for init in spec.template.spec.init_containers:
            if init.name not in pod.added_init or init.is_sidecar:
                continue
            for mount, source in spec.writable_mounts(init):
                if mount.name in read and source.kind not in READ_ONLY_VOLUMES:
                    what = f"another webhook adds the init container {init.name}"
                    yield Finding(
                        "", f"{what}, which fills the volume {mount.name} only in a new pod"
                    )
    if why := facts.admission.unknown:
        yield Finding("", f"what other webhooks add to a pod is not known yet: {why}", warning=True)


def refused_pod(facts: Facts) -> Iterator[Finding]:
    if why := facts.admission.refused:
        yield Finding("", f"the API server refuses a pod of this version: {why}")
    elif (why := facts.admission.unanswered) and not facts.begun:
        yield Finding("", f"the API server has not said whether it admits this version: {why}")


def changed_by_others(facts: Facts) -> Iterator[Finding]:
    if fields := ", ".join(facts.admission.changed[:MAX_FIELDS]):
        yield Finding("", f"another webhook gives a pod of this version another {fields}")


def on_delete(facts: Facts) -> Iterator[Finding]:
    """A hold may have set this strategy itself: objects/migration.py."""
    is_on_delete = facts.workload.spec.update_strategy.type == "OnDelete"
    if facts.changes_image and is_on_delete and not facts.workload.held:
        why = "is OnDelete, so a pod gets a new image only when somebody deletes it"
        yield Finding("spec.updateStrategy.type", why, "set it to RollingUpdate")


def owner(facts: Facts) -> Iterator[Finding]:
    if name := facts.workload.owner:
        why = f"names the owner {name}, whose controller may undo each change of the workload"
        remedy = "let that owner set the label hotupgrade.io/name in the pod template"
        yield Finding("metadata.ownerReferences", why, remedy, warning=True)


def kernels(facts: Facts) -> Iterator[Finding]:
    return _old_kernels(facts, MIN_KERNEL, "a hot upgrade")


def kernels_for_a_stop(facts: Facts) -> Iterator[Finding]:
    return _old_kernels(facts, MIN_KERNEL_FOR_STOP, "an app that stops first")


def _old_kernels(facts: Facts, minimum: tuple[int, int], purpose: str) -> Iterator[Finding]:
    every = facts.workload.kernels
    if old := sorted(each for each in every if is_older(each, minimum)):
        why = f"a node has Linux {old[0]}: must be {minimum[0]}.{minimum[1]} or later for {purpose}"
        yield Finding("", why, warning=len(old) < len(every))
