"""Pure: what `enable` writes for a workload, and what it tells the user."""

from dataclasses import replace
from typing import Any

import msgspec

from hotupgrade_api.artifact import Artifact, OciScope, is_whole_image
from hotupgrade_api.handoff import Overlap
from hotupgrade_api.resource import API_VERSION, GROUP, KIND, LABEL_NAME
from hotupgrade_api.resource_status import HotUpgradeStatus, PreflightLevel
from hotupgrade_api.restart import OF_TEMPLATE
from hotupgrade_kubectl.command_failed import CommandFailed
from hotupgrade_operator.for_plugin import manifests, objects
from hotupgrade_operator.for_plugin.manifests import (
    Delivery,
    Facts,
    ReleasePlan,
    overlap_checks,
)
from hotupgrade_operator.for_plugin.objects import kind_named
from hotupgrade_operator.for_plugin.statuses import PreflightCheck

Object = dict[str, Any]

WARN = "Warn: "  # begins each line that `lint` counts as a warning
DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"
# The API server and controllers write these; they do not belong into a manifest.
GENERATED_ANNOTATIONS = (
    "kubectl.kubernetes.io/last-applied-configuration",
    "deployment.kubernetes.io/revision",
    "deprecated.daemonset.template.generation",
)
COSTS_OF_TWIN = (
    "Costs: two starts, two drains and two restarts in the pod's count for each upgrade, and a "
    "quota counts the container's limits twice."
)
TWO_PROCESSES = (
    "During an upgrade, two processes have each pod's name and address, and both do background "
    "work. If the app uses these as its ID (an ID generator, an election), or must not run "
    "twice (a scheduler), add --overlap Never."
)
INTERRUPTED_CALLS = (
    "A signal can make bind, listen and a few setsockopt calls of the app fail with EINTR, unless "
    "it uses SA_RESTART as Go and Java do. spec.handoff.activation avoids that for a program that "
    "supports it. If the node forbids ptrace, connect and unlink can fail so, too. To avoid that, "
    "set spec.handoff.callsItself: false and excludeUnixSockets: true."
)
OWN_PATHS = "Code that names its own files by an absolute path also gets a rolling update."
NEW_BASE = "Public images often have a new base image. For those, add --scope Image."
ADDS_CONTAINERS = (
    "adds ephemeral containers. To restore such a pod from a backup, install hotupgrade first, or "
    "use the patch in docs/backup.md."
)
QUESTION = (
    "May two copies of the app run for a minute, with the same host name and address?\n"
    "Answer no if it runs scheduled jobs, or uses these as an ID, as some ID generators and leader "
    "elections do."
)
STOP_INSTEAD = (
    "With --overlap Never{scope}, releases go hot: the old process stops first, and its pod serves "
    "nobody until the new one is ready. Use that if a rolling update can hang: without a spare "
    "device, or with a volume for one node."
)
SHORT_GAP = (
    "spec.handoff.shortenGap is true: if no other pod can serve, the new process is probed as soon "
    "as it listens, and the idle connections of an old one that does not stop are ended. Set it to "
    "false to keep the delays of your probes and the whole grace period."
)
WITH_ANSWER = "`kubectl hotupgrade enable` writes that line with --overlap Auto. Then this applies:"
SHORTEN = "set spec.handoff.shortenGap to true to avoid that"


class CannotEnable(CommandFailed):
    """The message says what to change."""


class UnknownContainer(CannotEnable):
    """Only the user knows which container is the app."""


def find_container(template: objects.Template, workload: str, wanted: str) -> objects.Container:
    """Returns the app's container, by the first of the criteria below that matches exactly one
    container. Raises CannotEnable."""
    containers = template.spec.containers
    own = [each for each in containers if each.name not in objects.PROXIES]
    default = template.metadata.annotations.get(DEFAULT_CONTAINER)
    app_names = {template.metadata.labels.get(key) for key in ("app.kubernetes.io/name", "app")}
    signs = (
        own,
        [each for each in own if each.name == default],
        [each for each in own if each.name == workload],
        [each for each in own if _image_name(each) == workload],
        [each for each in own if each.ports],
        [each for each in own if each.readiness_probe != objects.pod_template.Probe()],
        [each for each in own if each.name in app_names],
        [each for each in own if _image_name(each) in app_names],
        [each for each in own if f"-{each.name}-" in f"-{workload}-"],  # Helm adds to the name
    )
    for found in [[each for each in containers if each.name == wanted]] if wanted else signs:
        if len(found) == 1:
            return found[0]
    why = f"there is no container {wanted}" if wanted else "cannot tell which container is the app"
    names = ", ".join(each.name for each in containers)
    raise UnknownContainer(f"{why}: --container must be one of {names}")


def new_hot_upgrade(name: str, namespace: str, spec: Object, annotations: Object) -> Object:
    metadata = {
        "name": name,
        "namespace": namespace,
        **({"annotations": annotations} if annotations else {}),
    }
    return {
        "apiVersion": f"{GROUP}/{API_VERSION}",
        "kind": KIND,
        "metadata": metadata,
        "spec": spec,
    }


def new_spec(kind: str, workload: str) -> Object:
    return {
        "workloadRef": {"apiVersion": kind_named(kind).api_version, "kind": kind, "name": workload},
        "artifact": {"source": {"oci": {}}},
    }


def with_scope(artifact: Object | None, scope: OciScope) -> Object:
    """Returns the spec's `artifact` with this scope. Raises CannotEnable."""
    if artifact is None or not objects.follows_workload(msgspec.convert(artifact, Artifact)):
        raise CannotEnable(
            "its HotUpgrade does not follow the image: omit --scope, or set spec.artifact.source "
            "to {oci: {}}"
        )
    oci = artifact["source"]["oci"]
    if scope is OciScope.IMAGE and (oci.get("path") or artifact.get("replaces")):
        raise CannotEnable(
            "scope Image brings the whole image: remove `replaces` and `source.oci.path` from "
            "spec.artifact of its HotUpgrade"
        )
    return {**artifact, "source": {"oci": {**oci, "scope": scope.value}}}


def with_overlap(spec: Object, overlap: Overlap) -> Object:
    """Returns the spec's `handoff` with this overlap."""
    return {**spec.get("handoff", {}), "overlap": overlap.value}


def with_stop_signal(spec: Object, app: objects.Container, of_image: str) -> Object:
    """Writes the image's STOPSIGNAL for a named version, whose chart may not inspect images. For a
    followed one, the operator asks each image."""
    artifact = msgspec.convert(spec.get("artifact"), Artifact | None)
    if not of_image or app.lifecycle.stop_signal or objects.follows_workload(artifact):
        return spec
    return {**spec, "handoff": {"stopSignal": of_image, **spec.get("handoff", {})}}


def with_name_label(workload: Object, name: str) -> Object:
    """The workload as a manifest, with the label in its pod template."""
    before, template = workload["metadata"], workload["spec"]["template"]
    annotations = {
        k: v for k, v in (before.get("annotations") or {}).items() if k not in GENERATED_ANNOTATIONS
    }
    parts = {**before, "annotations": annotations}
    kept = ("name", "namespace", "labels", "annotations")
    pods = {k: v for k, v in template.get("metadata", {}).items() if v is not None}
    pods["labels"] = {**pods.get("labels", {}), LABEL_NAME: name}
    return {
        "apiVersion": workload["apiVersion"],
        "kind": workload["kind"],
        "metadata": {key: parts[key] for key in kept if parts.get(key)},
        "spec": {**workload["spec"], "template": {**template, "metadata": pods}},
    }


def with_findings(found: ReleasePlan, status: HotUpgradeStatus) -> ReleasePlan:
    """Adds what the operator has learned from the API server."""

    def of(level: PreflightLevel) -> tuple[manifests.Obstacle, ...]:
        return tuple(
            manifests.Obstacle(
                manifests.FallbackReason.REQUIRES_RESTART,
                manifests.Finding(each.field, each.message),
                check,
            )
            for each in status.preflight
            for check in (PreflightCheck.ADMISSION, PreflightCheck.INJECTION)
            if (each.check, each.level) == (check, level)
        )

    obstacles = found.delivery.obstacles + of(PreflightLevel.BLOCK)
    warned = found.delivery.warnings + of(PreflightLevel.WARN)
    return replace(found, delivery=replace(found.delivery, obstacles=obstacles, warnings=warned))


def describe_release(found: ReleasePlan) -> list[str]:
    """Returns the lines that tell the user what a release will do."""
    facts, planned = found.facts, found.delivery
    spec, app = facts.spec, facts.app.name
    if planned.lacks_only_overlap:
        why = f"{WARN}{_not_hot(facts, planned)}: {planned.why_not_hot}"
        return [why, *describe_with_auto_overlap(found)]
    if planned.obstacles:
        return _why_not_hot(found)
    others = [each.name for each in facts.workload.containers if each.name != app]
    containers = f", a new image of {', '.join(others)}" if others else ""
    settings = ", also with new `env` values and checksum/* annotations"
    checksums = settings if OF_TEMPLATE & {*spec.restart_on} else ""
    if not objects.follows_workload(spec.artifact):
        lines = ["Goes hot: the version that spec.artifact of the HotUpgrade names."]
    elif is_whole_image(spec.artifact):
        lines = [
            f"Goes hot: any new image of {app}, with any base image or runtime{checksums}.",
            f"Gets a rolling update: other changes of the pod template{containers}.",
            *([] if planned.stops_first else [COSTS_OF_TWIN]),
        ]
    else:
        part = "a program of one file" if spec.lacks_scope else "its code or assets"
        lines = [
            f"Goes hot: a new image of {app} that changes only {part}{checksums}.",
            f"Gets a rolling update: a new base image or runtime{containers}, and other changes of "
            "the pod template.",
            *[OWN_PATHS] * (not spec.lacks_scope),
            *[NEW_BASE] * _goes_hot_with_scope_image(found, spec.handoff.overlap),
        ]
    if names := facts.reruns.names:
        lines.append(
            f"Init container {', '.join(names)} runs again before the new process, if the chart of "
            "hotupgrade has images.whole. Otherwise such a release gets a rolling update."
        )
    if planned.stops_first:
        lines += _about_the_stop(facts, planned)
    elif spec.handoff.checks_overlap:
        lines += [TWO_PROCESSES, _about_running_app(facts)]
    is_trapped = spec.handoff.activation is None and spec.handoff.signal is None
    return lines + _about_backups(facts, planned) + [INTERRUPTED_CALLS] * is_trapped


def describe_with_auto_overlap(found: ReleasePlan) -> list[str]:
    """Describes a release once `overlap` is set, so that the missing field hides no other
    obstacle."""
    return [WITH_ANSWER, *describe_release(with_auto_overlap(found))]


def _about_running_app(facts: Facts) -> str:
    """Describes what the operator can find out only from the running app."""
    planned = manifests.delivery(replace(facts, identity_sign=manifests.KUBERNETES))
    then = "the old process stops first" if planned.stops_first else _not_hot(facts, planned)
    allow = " If it only reads from such a service, and locks nothing, add --overlap Allow."
    return (
        f"If the app connects to {manifests.KUBERNETES} or a service registry, or locks a file "
        f"in a volume, {then}.{'' if overlap_checks.persistent_mounts(facts) else allow}"
    )


def _about_backups(facts: Facts, planned: Delivery) -> list[str]:
    spec, workload = facts.spec, facts.workload
    if not any(overlap_checks.persistent_mounts(facts)):
        return []
    if manifests.image_source(spec.artifact) and (
        planned.way is not manifests.Way.KEEPER or facts.reruns.names
    ):
        return [f"A release {ADDS_CONTAINERS}"]
    restarts = spec.restart_on and any(workload.objects.values())
    return [f"New configuration without a new image {ADDS_CONTAINERS}"] if restarts else []


def warnings(found: ReleasePlan) -> list[str]:
    """Returns the warnings for a workload that allows hot upgrades, and none for other
    workloads."""
    found = with_auto_overlap(found) if found.delivery.lacks_only_overlap else found
    texts = [*found.unprobed, *(each.message for each in found.delivery.warnings)]
    return [] if found.delivery.obstacles else [f"{WARN}{each}" for each in texts]


def _about_the_stop(facts: Facts, planned: Delivery) -> list[str]:
    why, handoff = planned.reasons[0].finding, facts.spec.handoff
    lines = [
        f"The old process stops first, because {why.fact}. "
        f"Clients wait for the new one, at most {handoff.max_wait_seconds} s."
    ]
    lines += _about_the_gap(facts, planned) + _about_two_processes(facts, planned)
    if planned.goes_back:
        return [*lines, "If the new version fails, the previous one starts again."]
    data = f", because it may have migrated {overlap_checks.data_at_risk(facts) or 'the data'}"
    return [
        *lines,
        f"A version that fails is not replaced automatically{data}. `kubectl hotupgrade undo` goes "
        "back; spec.handoff.goBack: Always does so at once. Pipelines wait "
        f"{handoff.rollback_window_seconds} s while a version is watched (--rollback-window).",
    ]


def _about_the_gap(facts: Facts, planned: Delivery) -> list[str]:
    lines = [SHORT_GAP] * facts.spec.handoff.shorten_gap
    return lines + [
        f"{each.text[0].upper()}{each.text[1:]}." for each in probe_delays(facts, planned)
    ]


def probe_delays(facts: Facts, planned: Delivery) -> list[manifests.Finding]:
    """What the probes add to a release that stops first."""
    if not planned.stops_first or (facts.spec.handoff.shorten_gap and not planned.has_peers):
        return []
    times, _ = manifests.startup(msgspec.to_builtins(facts.app))
    waits = {
        "a probe's initialDelaySeconds": times.delay_seconds,
        "the readiness probe's successThreshold": times.steady_seconds,
    }
    named = ", and for ".join(f"{what}, {seconds} s" for what, seconds in waits.items() if seconds)
    if not named:
        return []
    if planned.has_peers:
        return [manifests.Finding("", f"while other pods serve, the new process waits for {named}")]
    return [manifests.Finding("", f"clients also wait for {named}", SHORTEN)]


def with_auto_overlap(found: ReleasePlan) -> ReleasePlan:
    """Returns the plan as it would be with `overlap: Auto`. Obstacles from other sources, such as
    the status, are kept."""
    spec = msgspec.structs.replace(found.facts.spec, lacks_overlap=False)
    as_auto, before = with_other_overlap(found, Overlap.AUTO), found.delivery
    left = tuple(e for e in before.obstacles if e.finding.id != manifests.CauseId.OVERLAP_MISSING)
    after = replace(before, obstacles=left, way=before.way if left else as_auto.way)
    return replace(found, facts=replace(found.facts, spec=spec), delivery=after)


def with_other_overlap(found: ReleasePlan, overlap: Overlap) -> Delivery:
    facts, changed = found.facts, msgspec.structs.replace
    handoff = changed(facts.spec.handoff, overlap=overlap)
    spec = changed(facts.spec, handoff=handoff, lacks_overlap=False)
    return manifests.plan_release(
        spec, facts.workload, whole_images=facts.can_change_images, expected=found.expected
    ).delivery


def _not_hot(facts: Facts, planned: Delivery) -> str:
    if facts.workload.unrollable:
        return "no image goes hot"
    return "every image gets a rolling update" if planned.way else "no release reaches the pods"


def _why_not_hot(found: ReleasePlan) -> list[str]:
    planned = found.delivery
    result = _not_hot(found.facts, planned)
    lines = [f"{WARN}{result}: {each.message}" for each in planned.obstacles]
    lines += [SHORT_GAP] * (found.facts.spec.handoff.shorten_gap and not planned.may_overlap)
    if any(each.check in (PreflightCheck.ADMISSION, None) for each in planned.obstacles):
        return lines  # the table alone cannot tell whether other options would help
    if _goes_hot_with_scope_image(found, Overlap.NEVER):
        lines.append(STOP_INSTEAD.format(scope=" --scope Image"))
    elif with_other_overlap(found, Overlap.NEVER).stops_first:
        lines.append(STOP_INSTEAD.format(scope=""))
    return lines + _about_two_processes(found.facts, planned)


def _goes_hot_with_scope_image(found: ReleasePlan, overlap: Overlap) -> bool:
    facts = found.facts
    if not (facts.can_change_images and objects.follows_workload(facts.spec.artifact)):
        return False
    artifact = msgspec.convert({"source": {"oci": {"scope": OciScope.IMAGE}}}, Artifact)
    whole = replace(facts, spec=msgspec.structs.replace(facts.spec, artifact=artifact))
    return not with_other_overlap(replace(found, facts=whole), overlap).obstacles


def _about_two_processes(facts: Facts, planned: Delivery) -> list[str]:
    """Suggests --overlap Allow, except for an app with data, where two servers would write the same
    files."""
    if overlap_checks.persistent_mounts(facts) or all(
        each.finding.remedy != overlap_checks.ALLOW for each in planned.reasons
    ):
        return []
    return ["If two processes may run at a time, enable it with --overlap Allow."]


def _image_name(container: objects.Container) -> str:
    return objects.repository_of(container.image).rpartition("/")[2]
