"""Checks whether two processes of the app may run at the same time, and if not, whether the old
process can stop first.

Where Kubernetes gives something to one pod at a time, the program may rely on being alone. A stop
must take no more pods down than the workload allows, and leave no old version on new data.
"""

from collections.abc import Iterator

from hotupgrade_api.handoff import GoBack, HandoffMode, Overlap
from hotupgrade_api.strategy import StrategyType
from hotupgrade_operator.objects.kube import pod_template
from hotupgrade_operator.objects.kube.pod_template import Container, Mount, VolumeSource
from hotupgrade_operator.objects.kube.rollout_rules import RolloutRules
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.delivery.checks.fields import NETWORK_VOLUMES
from hotupgrade_operator.release.model.delivery import OVERLAP_FIELD, Finding, Way
from hotupgrade_operator.release.model.features import SET_AUTOSCALING
from hotupgrade_operator.release.model.image_source import scope_image_command

ALLOW = "set spec.handoff.overlap to Allow if two processes may run at a time"
ADD_OVERLAP = (
    "if they may, add `overlap: Auto` to spec.handoff of the HotUpgrade; for a scheduler or an ID "
    "generator, add `overlap: Never`"
)
DEVICE_FILES = ("BlockDevice", "CharDevice")  # types of a hostPath
MUST_STOP = "the old process must stop first"
USE_PODS = "use setPods, or spec.trafficRouting"


def overlap_missing(facts: Facts) -> Iterator[Finding]:
    """The user must set `overlap`: no check can find every scheduler or ID generator, and two
    copies of such an app do harm without an error."""
    if facts.spec.lacks_overlap and facts.spec.strategy.type is not StrategyType.ROLLING_UPDATE:
        why = "is not set, so two copies of the app do not run in one pod"
        yield Finding(OVERLAP_FIELD, why, ADD_OVERLAP)


def autoscaler(facts: Facts) -> Iterator[Finding]:
    """An autoscaler on memory might never remove the pods that it adds for a second process. An
    autoscaler on CPU only limits the pace: see rollout/pace/starts.py. The operator pauses no
    autoscaler unless the spec asks for it, because a paused one would not react to real load
    either."""
    may_roll = facts.spec.strategy.type is not StrategyType.HOT_ONLY
    if facts.misread_overlap and may_roll and Way.SIDE_BY_SIDE not in facts.begun:
        yield Finding("", facts.misread_overlap, SET_AUTOSCALING)


def overlap_never(facts: Facts) -> Iterator[Finding]:
    if facts.spec.handoff.overlap is Overlap.NEVER:
        yield Finding("", "spec.handoff.overlap is Never", ALLOW)


def recreate(facts: Facts) -> Iterator[Finding]:
    template = facts.workload.spec
    strategies = {"strategy": template.strategy, "updateStrategy": template.update_strategy}
    for name, strategy in strategies.items():
        if strategy.type == "Recreate" and facts.spec.handoff.checks_overlap:
            yield Finding(f"spec.{name}.type", "is Recreate: two versions must not overlap", ALLOW)


def stateful_set(facts: Facts) -> Iterator[Finding]:
    if facts.rules.is_ordered and _is_undecided(facts):
        yield Finding("", "a StatefulSet runs one pod with each name at a time", ALLOW)


def no_surge(facts: Facts) -> Iterator[Finding]:
    rules = facts.rules
    if rules.kind.can_surge and not (rules.surge or rules.recreates) and _is_undecided(facts):
        field = f"spec.{rules.kind.strategy_field}.rollingUpdate.maxSurge"
        yield Finding(field, "is 0: no extra copy may run", ALLOW)


def one_identity(facts: Facts) -> Iterator[Finding]:
    if facts.identity_sign and _is_undecided(facts):
        why = (
            f"the app connects to {facts.identity_sign}, where two processes may share one "
            "identity (spec.handoff.overlap Allow overrides this)"
        )
        yield Finding("", why)


def _is_undecided(facts: Facts) -> bool:
    """Returns whether the checks still choose the way. An upgrade that has begun with two processes
    continues with two."""
    return facts.spec.handoff.checks_overlap and Way.SIDE_BY_SIDE not in facts.begun


def devices(facts: Facts) -> Iterator[Finding]:
    if not facts.spec.handoff.checks_overlap:
        return
    app = facts.app
    fields = [*allocated_devices(app), *(["volumeDevices"] if app.volume_devices else [])]
    fields += [
        _mount_field(m)
        for m, source in facts.workload.spec.mounts(app)
        if source.type in DEVICE_FILES
    ]
    for field in fields:
        yield Finding(f"{app.path}.{field}", "is a device, which may be for one process", ALLOW)


def allocated_devices(app: Container) -> Iterator[str]:
    """Names the fields that ask for a device or huge pages."""
    resources = app.resources
    for name in {**resources.limits, **resources.requests}:
        if name.startswith("hugepages-") or "/" in name:
            yield f"resources.limits[{name}]"
    if resources.claims:
        yield "resources.claims"


def persistent_mounts(facts: Facts) -> list[tuple[Mount, VolumeSource]]:
    """Returns the mounts where the app can write data that outlasts the pod."""
    return [
        (mount, source)
        for mount, source in facts.workload.spec.writable_mounts(facts.app)
        if source.type not in ("Socket", *DEVICE_FILES)
        and source.kind not in (*pod_template.READ_ONLY_VOLUMES, *pod_template.SCRATCH_VOLUMES)
    ]


def persistent_volumes(facts: Facts) -> Iterator[Finding]:
    if not facts.spec.handoff.checks_overlap:
        return
    for mount, source in persistent_mounts(facts):
        field, shared = f"{facts.app.path}.{_mount_field(mount)}", _is_shared(facts, mount, source)
        if shared is None:
            why = f"needs a stop first, unless two pods may write the claim {source.claim_name}"
            yield Finding(field, why, ALLOW, warning=True)
        elif not shared:
            modes = (facts.workload.claims or {}).get(source.claim_name, ())
            what = ", ".join((f"{source.kind} {source.claim_name}".strip(), *modes))
            why = f"keeps data in {mount.mount_path} ({what}) for one pod at a time"
            yield Finding(field, why, f"{ALLOW}, or set readOnly")


def scratch_volumes(facts: Facts) -> Iterator[Finding]:
    """Scratch volumes cause only a warning, because most hold no lasting data. The agent looks for
    locks in them."""
    if not facts.spec.handoff.checks_overlap:
        return
    for mount, source in facts.workload.spec.writable_mounts(facts.app):
        if source.kind in pod_template.SCRATCH_VOLUMES:
            yield Finding(
                f"{facts.app.path}.{_mount_field(mount)}",
                f"two processes write to {mount.mount_path} ({source.kind}) during an upgrade",
                "set spec.handoff.overlap to Never if the app keeps data there",
                warning=True,
            )


def _is_shared(facts: Facts, mount: Mount, source: VolumeSource) -> bool | None:
    """Returns whether the workload's own rolling update lets two pods write there. Returns None if
    the access modes of the claim decide, and they were not looked up."""
    workload, surges = facts.workload, facts.rules.surge > 0
    # The pods of a StatefulSet or DaemonSet often have a folder each, chosen by their name or node.
    has_peers = facts.rules.kind.has_equal_pods and (workload.replicas or 1) > 1
    if mount.sub_path_expr or not (surges or has_peers):
        return False
    if source.kind == "hostPath":
        return surges and facts.pod.may_share_node
    if not source.claim_name:
        return source.kind in NETWORK_VOLUMES
    if workload.claims is None:
        return None
    # A second pod gets a ReadWriteOnce claim only on the same node. Replicas rely on that.
    modes = workload.claims.get(source.claim_name, ())
    return "ReadWriteMany" in modes or ("ReadWriteOnce" in modes and has_peers)


def _mount_field(mount: Mount) -> str:
    return f"volumeMounts[name={mount.name}]"


def mode_cannot_stop(facts: Facts) -> Iterator[Finding]:
    if (name := facts.spec.handoff.mode) in (HandoffMode.ACTIVATION, HandoffMode.SIGNAL):
        yield Finding("", f"{MUST_STOP}, which mode {name} cannot do", "use mode Transparent")


def no_unavailable_pod(facts: Facts) -> Iterator[Finding]:
    rules = facts.rules
    field = f"spec.{rules.kind.strategy_field}.rollingUpdate.maxUnavailable"
    if not rules.unavailable and rules.is_rounded_to_zero:
        why = f"allows 0 of {rules.replicas} pods to be down, and {MUST_STOP}"
        yield Finding(field, why, "set it to 1, or spec.handoff.overlap to Never, to allow that")
    elif not rules.unavailable:
        yield Finding(field, f"is 0, and {MUST_STOP}", "set it to 1")


def step_needs_overlap(facts: Facts) -> Iterator[Finding]:
    is_all_or_none = facts.rules.recreates and facts.replicas > 1
    for index, step in enumerate(facts.spec.strategy.steps):
        field = f"spec.strategy.steps[{index}]"
        is_share = step.set_weight not in (None, 100)
        if is_all_or_none and (is_share or step.set_pods not in (None, "100%")):
            why = f"{field} needs two versions at a time, and the workload's strategy is Recreate"
            yield Finding("", why, "remove the step")
        elif is_share and facts.spec.traffic_routing is None:
            why = f"{field}.setWeight needs two processes in a pod, and {MUST_STOP}"
            yield Finding("", why, USE_PODS)


def goes_back(facts: Facts) -> bool:
    """Returns whether the previous version starts again after a failure: spec.handoff.goBack."""
    choice = facts.spec.handoff.go_back
    if choice is not GoBack.AUTO:
        return choice is GoBack.ALWAYS
    is_known = bool(facts.app.name) and not facts.workload.is_unreadable
    return is_known and not (facts.has_touched_data or data_at_risk(facts))


def data_at_risk(facts: Facts) -> str:
    """Names data that a failed version may have migrated, and that the previous version would never
    see again in the workload's own rollout. No check can tell that an app has no database
    elsewhere."""
    own = RolloutRules.of(facts.spec.workload_ref.kind, facts.workload.spec, facts.replicas)
    mounts = [mount for mount, _ in persistent_mounts(facts)]
    if own.unavailable:  # otherwise a halt would cost a pod that Kubernetes keeps serving
        mounts += facts.reruns.kept_scratch()
    if mounts:
        return f"the data in {', '.join(mount.mount_path for mount in mounts)}"
    # A DaemonSet's number of pods depends on the cluster, and is not in its manifest.
    stops_all = not (own.kind.is_per_node or own.surge) and own.unavailable >= own.replicas
    return "a database" if stops_all else ""


def migration(facts: Facts) -> Iterator[Finding]:
    """Finds an init container that may migrate persistent data. No single write can give the new
    version both to such an init container and to the app's files."""
    for init, run in zip(facts.reruns.containers, facts.reruns.runs(), strict=True):
        if run.changes_data and not (goes_back(facts) or facts.begun):
            why = "writes a persistent volume, which a reboot could leave to the old version"
            command = scope_image_command(facts.spec.workload_ref)
            yield Finding(init.path, why, f"use scope Image: {command}")


def named_version(facts: Facts) -> Iterator[Finding]:
    """Warns about a named version with persistent data. Only the webhook gives a named version to a
    new pod, so a rolling update is no safer."""
    is_named = facts.spec.artifact and not facts.changes_image
    if is_named and persistent_mounts(facts) and not goes_back(facts):
        why = (
            "while no operator answers, no new pod starts; in a cluster without hotupgrade, a "
            "restored workload creates pods that start the image's older program on the data"
        )
        yield Finding("", why, "follow the workload's image in spec.artifact", warning=True)
