"""The tables of docs/rolling-updates.md.

The operator's table gives the checks, their order and reasons, and the ways that they exclude. This
module has the words for each. A check without words is an error.
"""

from collections.abc import Callable, Iterable

from hotupgrade_operator.release.delivery import (
    cluster_checks,
    init_checks,
    lifecycle_checks,
    overlap_checks,
    pod_checks,
    stop_checks,
    table,
    workload_checks,
)
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.delivery import HOT, OVERLAPPING, STOPPING, Cause, Way

Find = Callable[..., object]
Cures = dict[str, str]  # by their cause

SECTIONS = {
    HOT: "In any release",
    OVERLAPPING: "Side by side",
    frozenset({Way.TWIN}): "Side by side, with scope Image",
    STOPPING: "If the app stops first",
    frozenset({Way.STOP_FIRST}): "If the app stops first, with scope Path",
    frozenset({Way.TWIN, Way.KEEPER}): "With scope Image",
    HOT - {Way.KEEPER}: "Unless the app stops first with scope Image",
}
ONLY_WARNS: Cures = {}
WHOLE = "Use [scope Image](base-images.md)."
ONCE = "None is needed: it happens once."
NEWER = "Upgrade hotupgrade."
POLICY = "Add [an exception](policies.md#admission-policies)."
INIT = "An init container with the app's image"
CURES: dict[Find, Cures] = {
    workload_checks.rolling_strategy: {
        "The HotUpgrade has `strategy.type: RollingUpdate`.": "Remove that field."
    },
    cluster_checks.suspended_injection: {
        "A policy or a quota refuses injected pods, or a node cannot run the agent's image.": (
            "[Remove that cause](policies.md#if-the-cluster-changes-later)."
        )
    },
    cluster_checks.on_delete: {
        "The update strategy is `OnDelete`. You replace the pods yourself.": "Use `RollingUpdate`."
    },
    cluster_checks.owner: ONLY_WARNS,
    cluster_checks.kernels: {"The nodes' Linux is older than 5.10.": "Upgrade the nodes."},
    cluster_checks.kernels_for_a_stop: {
        "The nodes' Linux is older than 5.19.": "Upgrade the nodes."
    },
    cluster_checks.changed_by_others: {
        "[Another webhook](policies.md#other-webhooks) derives a variable or a label from what the "
        "release changes.": "Give it a fixed value in the template.",
        "A policy refuses a pod of the new version.": "Release a version that it allows.",
    },
    cluster_checks.added_at_start: {
        "[Another webhook](policies.md#other-webhooks) wraps the app's command, or adds an init "
        "container that fills a volume of the app.": "Let the app or a sidecar fetch those values."
    },
    workload_checks.edited_template: {
        "More than the app's image and its [version labels](rules.md#version-labels) changes in "
        "the pod template. The message names the fields.": "For `checksum/*` annotations and `env` "
        "values, set [`restartOn`](configuration.md#restart-automatically). For a label, add it "
        "to the chart's `images.versionLabels`. Other changes need new pods.",
        "A version label changes, and something [selects on it or reads it]"
        "(rules.md#version-labels).": "Remove the label from what the message names.",
    },
    workload_checks.required_restart: {
        "Scope Path: a file outside of the app's folder differs, such as the base image, the "
        "runtime, or a file in a `VOLUME`.": WHOLE,
        "Scope Path: `USER`, `WORKDIR` or `HOME` differs, or an `ENV` was added or removed.": WHOLE,
        "Scope Path: code, a script or a link [names the app's folder](rules.md#paths-in-the-code) "
        "by its absolute path.": "Use a relative path, or scope Image.",
        "Scope Path: [an entrypoint script](rules.md#entrypoint-scripts) does not find the program "
        "through `PATH`, the command starts a script in a volume, or the app may use a file that "
        "it cannot read.": WHOLE,
        "The image has another [command or stop signal](rules.md#command-and-stop-signal).": ONCE,
        "The HotUpgrade has `artifact.requires: Restart`.": "Remove that field.",
    },
    workload_checks.unreadable_template: {
        "The pod template has a value of an unknown type.": NEWER
    },
    workload_checks.changed_unknown_fields: {"A field of a newer Kubernetes has changed.": NEWER},
    lifecycle_checks.post_start: {
        "The app has a `postStart` hook, and its container does not start again.": "Move it into "
        "the command, or [stop first with scope Image](rules.md#the-poststart-hook)."
    },
    lifecycle_checks.post_start_request: {
        "The app has a `postStart` hook of kind `httpGet`.": "Move it into the command, or into a "
        "hook of kind `exec`."
    },
    workload_checks.readiness_gates: {
        "The pod has `readinessGates`, other than those of OpenKruise and of the load balancers of "
        "AWS and Google.": "Use [a webhook](analysis.md#gates-and-smoke-tests) instead."
    },
    workload_checks.fetched_volumes: {
        "The app mounts a `gitRepo` volume.": "Put the files into the image.",
        "The app mounts an `image` volume with `pullPolicy: Always`.": "Use `IfNotPresent`.",
    },
    workload_checks.prepared_files: {
        "An init container with another image uses a ConfigMap or Secret, and writes an `emptyDir` "
        "of the app other than `/tmp`.": "Move that work into the app's command."
    },
    init_checks.cannot_run: {
        f"{INIT} must [run again](migrations.md), and the chart does not allow that.": (
            "Install the chart with `images.whole`."
        ),
        f"{INIT} has no `command`, or a `resourceFieldRef` without `containerName`.": "Set it.",
        f"{INIT} has a `subPath`.": "Mount the whole volume there.",
        f"{INIT} fills an `emptyDir` that the app mounts with `subPathExpr` or a nested "
        "`subPath`.": "Use a plain name as the `subPath`.",
        f"{INIT} is a native sidecar, has a device, or writes an `ephemeral` volume. Or it writes "
        "a volume of a sidecar or of a later init container with another image, or an `emptyDir` "
        "of an earlier one.": "Give it an image of its own, if it need not change with the app.",
    },
    init_checks.memory: {
        f"{INIT} does not fit beside the old process in the pod's memory limit.": (
            "Set its limit below the app's, or set `overlap: Never`."
        )
    },
    workload_checks.stop_signal: {
        "The image's stop signal is unknown.": "Set `handoff.stopSignal`."
    },
    workload_checks.ports: {"The app has an SCTP port.": "There is none."},
    lifecycle_checks.probes: {
        "A probe cannot tell the new process from the old one, such as one that reads a file "
        "in an `emptyDir`.": "Set [`spec.health`](rules.md#probes)."
    },
    lifecycle_checks.probes_of_processes: {
        "A probe looks at processes, such as `pgrep`, and two would run.": (
            "Set `overlap: Never`, or [`spec.health`](rules.md#probes)."
        )
    },
    lifecycle_checks.probes_of_files: {
        "A probe looks at a file of the container, such as `cat /tmp/ready`.": (
            "Set `overlap: Never` and scope Image, or [`spec.health`](rules.md#probes)."
        )
    },
    lifecycle_checks.termination: {
        "A `preStop` hook does more than sleep.": "Set `overlap: Never`. If the old process can do "
        "without the hook, set `handoff.podTermination: Ignore`."
    },
    lifecycle_checks.hook: {"A `preStop` hook is neither a sleep nor a command.": WHOLE},
    lifecycle_checks.hook_of_replica: {
        "A StatefulSet of several pods has a `preStop` command that does more than sleep.": WHOLE
    },
    stop_checks.mode: {"The mode is Activation or Signal.": "Use the default mode."},
    stop_checks.no_unavailable_pod: {
        "The workload's `maxUnavailable` rounds down to 0. That is so by default in a Deployment "
        "of one to three replicas.": "Set `overlap: Never` to allow the stop.",
        "The workload has `maxUnavailable: 0`.": "Set it to 1.",
    },
    stop_checks.steps: {
        "A `setWeight` step has no route.": "Use `setPods`, or [a route](canary.md).",
        "A step is for only some pods, and the strategy is `Recreate`.": "Remove the step.",
    },
    stop_checks.migration: {
        f"{INIT} writes to a persistent volume, and `goBack` is not `Always`.": WHOLE
    },
    workload_checks.twin: {
        "The mode is Signal.": "Use the default mode, or scope Path.",
        "The app has a `RestartAllContainers` rule.": "Remove the rule, or use scope Path.",
    },
    workload_checks.second_container: {
        "The app has a device or huge pages.": "Let it stop first, or use scope Path.",
        "The app has a `preStop` hook of kind `httpGet`.": "Let it stop first, or use a sleep.",
    },
    workload_checks.no_twin: {
        "A LimitRange does not allow the second container.": "Widen it, or use scope Path.",
        "Side by side before Kubernetes 1.36: the pod is Guaranteed, or has `spec.resources`.": (
            "Use scope Path."
        ),
    },
    stop_checks.named_version: ONLY_WARNS,
    lifecycle_checks.exec_probes: ONLY_WARNS,
    overlap_checks.scratch_volumes: ONLY_WARNS,
    workload_checks.present_unknown_fields: ONLY_WARNS,
    pod_checks.no_copy: {
        "Scope Path: a policy refuses ephemeral containers.": POLICY,
        "Scope Path: the copy fails, for example because the pod's store is full.": (
            "Raise the chart's `agent.storeLimitBytes`."
        ),
    },
    pod_checks.no_image_change: {
        "Scope Image: the pod was created before the scope was set.": ONCE,
        "Scope Image: a policy refuses an ephemeral container, or the change of an image.": POLICY,
        "Scope Image: the pod turned unready while its image changed.": (
            "Use scope Path if it happens again. A killed twin can cause it once."
        ),
        "Scope Image: the node reports no digest of the old image.": "Pull it from a registry.",
    },
    pod_checks.abandoned_container: {
        "The kubelet restarted while it started an ephemeral container: "
        "one for a comparison or an init container, or any other three times.": ONCE
    },
    pod_checks.no_init_container: {
        "The copy of an init container cannot start.": "Correct what the message names."
    },
    pod_checks.too_many_images: {
        f"A pod keeps {pod_checks.MOST_IMAGES} images on its node. This does not apply when "
        "you go back to a stable image.": "None is needed: the new pod frees them."
    },
    stop_checks.unable_pod: {
        "The app must stop first, and the pod was not created for that. A lock, for example, shows "
        "only when the app runs.": "Set `overlap: Never`, and remove `host` from the probes.",
        "The pod's agent is too old to stop first, or the pod was created to stop first and no "
        "longer does.": ONCE,
    },
    lifecycle_checks.unhonoured_in_pod: {
        "A webhook has given the pod an unusable probe or hook.": (
            "Set `spec.health`, or `handoff.podTermination: Ignore`."
        ),
        "The pod's agent is too old for one of the probes.": ONCE,
    },
    pod_checks.no_cpu: {
        "The start of a second process would use up [the CPU limit](cluster.md#cpu).": (
            "Raise or remove the limit, or set `overlap: Allow`."
        )
    },
    pod_checks.no_memory: {
        "The memory limit leaves no room for a second process.": "[Add room](cluster.md#memory)."
    },
    stop_checks.no_version_starts: {
        "After a stop, neither the new nor the old version starts in the pod.": (
            "Let the app remove its files from `/dev/shm` and `emptyDir` volumes."
        )
    },
    pod_checks.failed_in_pod: {
        "The new process failed [because of the old one](rules.md#volumes-and-locks): its lock, "
        "PID file, port or memory.": "Set `overlap: Never`.",
        "An `exec` probe did not connect to the app.": "Set [`spec.health`](rules.md#probes).",
        "The pod could not get the program, or lacks its libraries.": WHOLE,
        "The launcher cannot hand over the sockets of [this program](limits.md#programs).": (
            "There is none."
        ),
        "New configuration removes a key, or changes a file that is mounted with `subPath`.": (
            "See [Configuration](configuration.md#what-needs-new-pods)."
        ),
    },
    pod_checks.no_launcher: {
        "The pod has no launcher.": "See "
        "[Troubleshoot](troubleshoot.md#a-pod-has-no-agent-or-nothing-happens)."
    },
    pod_checks.not_capable: {
        "The node does not allow what the launcher needs.": "See [Nodes](limits.md#nodes).",
        "The pod is older than [a field of the HotUpgrade](rules.md#fields-for-new-pods).": ONCE,
        "New configuration cannot be applied in the pod.": (
            "See [Configuration](configuration.md#what-needs-new-pods)."
        ),
    },
    pod_checks.no_response: {
        "The app keeps crashing, or the pod has not responded for a minute.": (
            "See [Troubleshoot](troubleshoot.md#an-agent-cannot-be-reached)."
        )
    },
}
# These are no rows of the table. Its docstring says where they are decided.
OTHERS: dict[str, Cures] = {
    Reason.WORKLOAD_ROLLING.value: {
        "A NetworkPolicy blocks the agents.": "[Open their port](cluster.md#network-policies).",
        "Running pods cannot pull the image, as after `kind load`.": "Push it to a registry.",
        "The image changed during a rolling update, or while the workload had `paused`, "
        "`partition` or `OnDelete`.": "Wait for the rollout; use [steps](canary.md) instead.",
        "No operator answered when the image changed.": "Run two replicas of the operator.",
        "The label `hotupgrade.io/held` was removed.": "Keep other tools from removing it.",
        "You edited the pod template during [a halt](rollback.md#what-to-do).": ONCE,
    },
    Cause.RESOURCE_SHORTAGE.value: {
        "The launcher lacked processes, files or kernel memory in three tries.": (
            "Raise the limit that the message names."
        )
    },
    Reason.POD_REPLACED.value: {
        "A version [did not start](rollback.md#a-version-fails-after-the-old-one-has-stopped) in "
        "a pod, or somebody deleted a pod during the upgrade.": ONCE
    },
    Reason.SCALED_TO_ZERO.value: {"The workload had no pods.": ONCE},
}
STOPS_FIRST: dict[Find, str] = {
    overlap_checks.recreate: "The workload's strategy is `Recreate`.",
    overlap_checks.lasting_volumes: "The app can write to a persistent volume that "
    "[only one pod uses](rules.md#volumes-and-locks).",
    overlap_checks.devices: "The app has a device: an extended resource such as a GPU, huge "
    "pages, a resource claim, `volumeDevices`, or a device file of the node.",
    init_checks.shared_volumes: f"{INIT} writes a volume of the app.",
    overlap_checks.one_name: "The workload is a StatefulSet.",
    overlap_checks.no_surge: "`maxSurge` is 0. That is the default of a DaemonSet.",
    overlap_checks.one_identity: "The running app shows [a sign of one identity]"
    "(rules.md#signs-of-one-identity).",
    overlap_checks.never: "The HotUpgrade has `overlap: Never`.",
    stop_checks.found_in_pods: "The running app holds a lock in a volume, or listens on no socket.",
}


def tables() -> str:
    """Raises KeyError for a check without words."""
    sections = {title: list[tuple[str, Cures]]() for title in SECTIONS.values()}
    for check in table.CHECKS:
        sections[SECTIONS[check.excludes]].append((check.cause.value, CURES[check.find]))
    of_images: list[Find] = [*dict.fromkeys(f for row in table.IMAGE_CHECKS.values() for f in row)]
    sections["When a pod gets the image"] = [
        (Cause.REQUIRES_RESTART.value, CURES[find])
        for find in (*of_images, *table.NEW_IMAGE_CHECKS)
    ]
    sections["In a running pod"] = [
        (cause.value, CURES[find]) for row in table.POD_CHECKS.values() for find, cause in row
    ]
    sections["Other causes"] = [*OTHERS.items()]
    stops = "".join(f"- {STOPS_FIRST[check.find]}\n" for check in table.ALONE)
    return (
        "".join(f"\n## {title}\n\n{_table(rows)}" for title, rows in sections.items())
        + "\n## What makes a workload stop first\n\n"
        + f"These cause no rolling update by themselves. They allow only one process:\n\n{stops}\n"
    )


def _table(rows: Iterable[tuple[str, Cures]]) -> str:
    return "| Cause | Cure | Reason |\n|---|---|---|\n" + "".join(
        f"| {cause} | {cure} | `{reason}` |\n"
        for reason, cures in rows
        for cause, cure in cures.items()
    )
