"""The tables of docs/rolling-updates.md.

The operator's table gives the IDs of its checks, their order and reasons, and the ways that they
exclude. This module has the words for each ID. An ID without words or without a place is an error.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from hotupgrade_operator.release.delivery.checks import pod_checks, table
from hotupgrade_operator.release.model.causes import CauseId as Id
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.delivery import HOT, OVERLAPPING, STOPPING, FallbackReason

Cures = dict[str, str]  # by their cause


@dataclass(frozen=True)
class Family:
    """Related causes that the page explains once. Each ID keeps its anchor and one short row."""

    title: str
    explanation: str
    cases: Mapping[Id, str]


USUAL = (
    Id.OVERLAP_MISSING,
    Id.TEMPLATE_CHANGED,
    Id.IMAGE_DIFFERS,
    Id.MAX_UNAVAILABLE,
    Id.NETWORK_POLICY,
    Id.PRE_STOP_HOOK,
    Id.MEMORY_LIMIT,
    Id.CPU_LIMIT,
    Id.NO_LAUNCHER,
    Id.WEBHOOK_AT_START,
    Id.CANNOT_PULL,
)
SECTIONS = {
    HOT: "In any release",
    OVERLAPPING: "Side by side",
    table.TWIN: "Side by side, with scope Image",
    STOPPING: "If the app stops first",
    table.STOP_WITH_PATH: "If the app stops first, with scope Path",
    HOT - table.WHOLE: "With scope Path",
    table.WHOLE: "With scope Image",
    table.NOT_KEEPER: "Unless the app stops first with scope Image",
}
WHOLE = "Use [scope Image](concepts.md#scopes)."
ONCE = "You need not act, because this happens only once."
NEWER = "Upgrade hotupgrade."
POLICY = "Add [an exception](policies.md#admission-policies)."
INIT = "An init container with the app's image"
NO_CURE = "There is no cure."
CURES: dict[Id, Cures] = {
    Id.OVERLAP_MISSING: {
        "The HotUpgrade does not say whether [two copies may run at once]"
        "(concepts.md#may-two-copies-run-at-once).": (
            "Set `handoff.overlap` to `Auto` if they may, and otherwise to `Never`."
        )
    },
    Id.ROLLING_STRATEGY: {
        "The HotUpgrade has `strategy.type: RollingUpdate`.": "Remove that field."
    },
    Id.INJECTION_SUSPENDED: {
        "A policy or a quota refuses injected pods, or a node cannot run the agent's image.": (
            "[Remove that cause](policies.md#if-the-cluster-changes-later)."
        ),
        "The added containers [would skew an autoscaler](cluster.md#autoscalers).": (
            "Run the command in the message."
        ),
    },
    Id.ON_DELETE: {
        "The update strategy is `OnDelete`. You replace the pods yourself.": "Use `RollingUpdate`."
    },
    Id.OLD_KERNEL: {"The nodes' Linux is older than 5.10.": "Upgrade the nodes."},
    Id.OLD_KERNEL_FOR_STOP: {"The nodes' Linux is older than 5.19.": "Upgrade the nodes."},
    Id.WEBHOOK_VALUE: {
        "[Another webhook](policies.md#other-webhooks) derives a variable or a label from what the "
        "release changes.": "Give that variable or label a fixed value in the pod template."
    },
    Id.POD_REFUSED: {
        "A policy refuses a pod of the new version.": "Release a version that it allows.",
        "The dry run of such a pod has no result, for example because a webhook is down.": (
            "You need not act. The API server checks the new pods of the rolling update."
        ),
    },
    Id.WEBHOOK_AT_START: {
        "[Another webhook](policies.md#other-webhooks) wraps the app's command, or adds an init "
        "container that fills a volume of the app, as those of Vault and OpenTelemetry do.": (
            "Let the app or a sidecar fetch those values, or put the files into the image."
        )
    },
    Id.TEMPLATE_CHANGED: {
        "More than the app's image and its [version labels](rules.md#version-labels) changes in "
        "the pod template. The message names the fields.": "For `env` values that change without "
        "the image, set [`restartOn`](configuration.md#restart-with-new-configuration). For a "
        "label, add it to the chart's `images.versionLabels`. Other changes need new pods."
    },
    Id.LABEL_IN_USE: {
        "A version label changes, and something [selects on it or reads it]"
        "(rules.md#version-labels).": "Remove the label from what the message names.",
        "A version label changes, and the operator may not list a kind of policy.": (
            "Add that kind to the chart's `images.policyKinds`."
        ),
    },
    Id.SCOPE_MISSING: {
        "The app is [a folder](rules.md#folders), and the HotUpgrade has no `scope`.": (
            "Install the chart with `images.whole`, or write `scope: Path`."
        )
    },
    Id.IMAGE_DIFFERS: {
        "Scope Path: a file outside of the app's folder differs, such as the base image, the "
        "runtime, or a file in a `VOLUME`.": WHOLE,
        "Scope Path: `USER`, `WORKDIR` or `HOME` differs, or an `ENV` was added or removed.": WHOLE,
        "Scope Path: code, a script or a link [names the app's folder](rules.md#folders) "
        "by its absolute path.": "Use a relative path, or scope Image.",
        "Scope Path: [an entrypoint script](rules.md#folders) does not find the program "
        "through `PATH`, the command starts a script in a volume, or the app may use a file that "
        "it cannot read.": WHOLE,
    },
    Id.NO_DIGEST: {
        "The node reports no digest of the new image.": "Pull the image from a registry."
    },
    Id.REQUIRES_RESTART: {"The HotUpgrade has `artifact.requires: Restart`.": "Remove that field."},
    Id.UNREADABLE_TEMPLATE: {"The pod template has a value of an unknown type.": NEWER},
    Id.UNKNOWN_FIELD: {"A field of a newer Kubernetes has changed.": NEWER},
    Id.POST_START_HOOK: {
        "The app has a `postStart` hook, and its container does not start again.": "Move the "
        "hook's work into the command, or [stop first with scope Image](rules.md#hooks)."
    },
    Id.POST_START_REQUEST: {
        "The app has a `postStart` hook of kind `httpGet`.": "Move the hook's work into the "
        "command, or into a hook of kind `exec`."
    },
    Id.READINESS_GATE: {
        "The pod has the readiness gate of a load balancer of AWS or Google, and the HotUpgrade "
        "has no `health`.": "Write the load balancer's health check into `health`.",
        "The pod has other `readinessGates`, except for those of OpenKruise.": (
            "Use [a webhook](analysis.md#gates-and-smoke-tests) instead."
        ),
    },
    Id.FETCHED_VOLUME: {
        "The app mounts a `gitRepo` volume.": "Put the files into the image.",
        "The app mounts an `image` volume with `pullPolicy: Always`.": "Use `IfNotPresent`.",
    },
    Id.OTHER_CONTAINER: {
        "An init container or a sidecar has the app's image, and the release adds, changes or "
        "removes a named version. That container [runs the named version too]"
        "(artifacts.md#other-containers), and only a new pod can give it "
        "that version.": "If that container need not change with the app, give it an image "
        "of its own."
    },
    Id.UNKNOWN_STOP_SIGNAL: {
        "The image's stop signal is unknown. Without `images.enabled`, this applies if the "
        "program's [handlers or name](rules.md#command-and-stop-signal) suggest another one than "
        "SIGTERM.": "Set `handoff.stopSignal`."
    },
    Id.REAL_PATH: {
        "A tracer in the pod looks for [the program's real path](pods.md#your-programs-path), as "
        "`OTEL_GO_AUTO_TARGET_EXE` shows.": "If the tracer accepts a glob, begin the path with `*`."
    },
    Id.SCTP_PORT: {"The app has an SCTP port.": NO_CURE},
    Id.PRE_STOP_HOOK: {
        "Side by side: a `preStop` hook does more than sleep, or the grace period is over a day.": (
            "Set `overlap: Never`. If the old process can do without the hook, set "
            "`handoff.podTermination: Ignore`."
        )
    },
    Id.AUTOSCALER: {
        "The memory of a second process would raise [an autoscaler's reading]"
        "(cluster.md#autoscalers) by more than a tenth of its target.": (
            "Set `autoscaling.mode` to `Hold`, which pauses the autoscaler, or to `Ignore`, which "
            "lets it add pods."
        )
    },
    Id.OWN_TLS: {
        "Side by side: the app terminates TLS, and has a `preStop` sleep. TLS connections cannot "
        "be moved, so the pod must leave its Services before the old process stops. A port counts "
        "as TLS if it answers a handshake, has an HTTPS probe, or has a number or name such as 443 "
        "or `https`.": (
            "Let a proxy terminate TLS. If the clients retry a failed request, set "
            "`handoff.keptConnections: Leave`."
        ),
        "Side by side: the workload has one pod, and a client keeps a TLS connection to the app. "
        "That may be [a load balancer's check](cluster.md#load-balancers).": (
            "Run two pods, or let a proxy terminate TLS. If no load balancer checks the pod in "
            "that way, set `handoff.keptConnections: Leave`."
        ),
    },
    Id.PRE_STOP_REQUEST: {"A `preStop` hook is neither a sleep nor a command.": WHOLE},
    Id.PRE_STOP_OF_REPLICA: {
        "A StatefulSet of several pods has a `preStop` command that does more than sleep.": (
            "Keep the rolling update, because a hot upgrade could cause more failovers."
        )
    },
    Id.MODE_CANNOT_STOP: {"The mode is Activation or Signal.": "Use the default mode."},
    Id.MAX_UNAVAILABLE: {
        "The app [must stop first](#what-makes-a-workload-stop-first), as with a GPU or a "
        "persistent volume, and the workload's `maxUnavailable` rounds down to 0. That is the "
        "default in a Deployment of one to three replicas.": "Set `handoff.overlap: Never`.",
        "The app must stop first, and the workload has `maxUnavailable: 0`.": (
            "Set `maxUnavailable` to 1."
        ),
    },
    Id.STEP_NEEDS_OVERLAP: {
        "A `setWeight` step has no route.": "Use `setPods`, or [a route](canary.md).",
        "A step is for only some pods, and the strategy is `Recreate`.": "Remove the step.",
    },
    Id.CONTAINER_CANNOT_RESTART: {
        "The mode is Signal.": "Use the default mode, or scope Path.",
        "The app has a `RestartAllContainers` rule.": "Remove the rule, or use scope Path.",
    },
    Id.SECOND_CONTAINER: {
        "The app has a device or huge pages.": "Let the app stop first, or use scope Path.",
        "The app has a `preStop` hook of kind `httpGet`.": (
            "Let the app stop first, or use a sleep."
        ),
    },
    Id.NO_TWIN: {
        "A LimitRange does not allow the second container.": (
            "Widen the LimitRange, or use scope Path."
        ),
        "Side by side before Kubernetes 1.36: the pod is Guaranteed, or has `spec.resources`.": (
            "Use scope Path."
        ),
    },
    Id.NO_COPY: {
        "Scope Path: a policy refuses ephemeral containers.": POLICY,
        "Scope Path: the copy fails, for example because the pod's store is full.": (
            "Raise the chart's `agent.storeLimitBytes`."
        ),
    },
    Id.NO_IMAGE_CHANGE: {
        "Scope Image: the pod was created before the scope was set.": ONCE,
        "Scope Image: a policy refuses an ephemeral container, or the change of an image.": POLICY,
        "Scope Image: the pod turned unready while its image changed.": (
            "Use scope Path if it happens again. A killed twin can cause it once."
        ),
        "Scope Image: the node reports no digest of the old image.": (
            "Pull the image from a registry."
        ),
    },
    Id.POD_CANNOT_STOP: {
        "The app must stop first, and the pod was not created for that. A lock, for example, shows "
        "only when the app runs.": "Set `overlap: Never`, and remove `host` from the probes.",
        "The pod was created to stop first, and no longer does.": ONCE,
    },
    Id.CPU_LIMIT: {
        "The start of a second process would use up [the CPU limit](cluster.md#cpu), and the "
        "container cannot be enlarged.": (
            "Remove the obstacle that the message names, raise or remove the CPU limit, or set "
            "`overlap: Allow`."
        )
    },
    Id.MEMORY_LIMIT: {
        "The memory limit leaves no room for a second process that is 50 % larger, and the "
        "container [cannot be enlarged](cluster.md#memory).": (
            "Remove the obstacle that the message names, or raise the memory limit."
        )
    },
    Id.POD_MEMORY_LIMIT: {
        "Side by side: the pod has a memory limit in `spec.resources`, and its sidecars may use "
        "the part that a second process needs.": (
            "Give each sidecar a limit that equals its request, and keep the sum of all limits "
            "within the pod's. Or set `handoff.resources: Ignore`."
        )
    },
    Id.OWN_SERVERS: {
        "Side by side: the app has [several servers](limits.md#servers-that-call-each-other), and "
        "the old version could answer a call of the new one. That happens if the launcher may not "
        "inspect one of the processes, or if the servers use a local datagram socket.": (
            "If a probe needs no call between the servers, set `handoff.callsItself: false`."
        )
    },
    Id.SHARED_FILE: {
        "The app has made a file or folder with [a fixed name](rules.md#files-of-the-old-version) "
        "in `/tmp` or `/var/tmp`.": (
            "Give the file a random name. If two versions may share the file, and may run at "
            "once, set `overlap: Allow`."
        ),
        "Side by side: the app writes to a file without `O_APPEND`, as lumberjack does.": (
            "Log to stdout, open the file with `O_APPEND`, or set `overlap: Never`."
        ),
    },
    Id.NO_VERSION_STARTS: {
        "After a stop, neither the new nor the old version starts in the pod.": (
            "Let the app remove its files from `/dev/shm` and `emptyDir` volumes."
        )
    },
    Id.HAND_OVER_FAILED: {
        "The new process failed [because of the old one](rules.md#volumes-and-locks): its lock, "
        "PID file, port or memory.": "Set `overlap: Never`.",
        "An `exec` probe did not connect to the app.": "Set [`spec.health`](rules.md#probes).",
        "The pod has no [stand-in](pods.md#your-programs-path) for the program that changes.": ONCE,
        "There are more than 250,000 files near the program, or the pod's disk has no room for "
        "[their mirror](pods.md#your-programs-path).": "Give the program a folder of its own.",
        "An entrypoint script starts the program by its fixed path, and the launcher cannot trace "
        "the script.": "Let the script find the program through `PATH`.",
        "The launcher cannot hand over [this program's sockets](limits.md#programs-and-pods).": (
            NO_CURE
        ),
        "The running versions leave no room for the next one in the pod's store.": (
            "Raise the chart's `agent.storeLimitBytes`."
        ),
        "New configuration removes a key, or changes a file that is mounted with `subPath`.": (
            "See [Configuration](configuration.md#what-needs-new-pods)."
        ),
    },
    Id.PROGRAM_INCOMPLETE: {"The pod could not get the program, or lacks its libraries.": WHOLE},
    Id.NO_LAUNCHER: {
        "The pod has no launcher: it lacks the label, missed the webhook, or [cannot get one]"
        "(limits.md#programs-and-pods), as with `hostNetwork` or the agent's ports.": "See "
        "[Troubleshoot](troubleshoot.md#a-pod-has-no-agent-or-nothing-happens)."
    },
    Id.NOT_CAPABLE: {
        "The node does not allow what the launcher needs, as in gVisor.": (
            "See [Nodes](limits.md#nodes)."
        ),
        "The app [may need `sudo` or `setcap`](pods.md#privileges-and-tracers).": (
            "If the app needs neither, set `allowPrivilegeEscalation: false`."
        ),
        "The command runs the app under `strace`, `gdb` or `dlv`.": (
            "Attach that tool to the running app instead."
        ),
    },
    Id.CONFIGURATION: {
        "New configuration cannot be applied in the pod.": (
            "See [Configuration](configuration.md#what-needs-new-pods)."
        ),
    },
    Id.NO_RESPONSE: {
        "The app keeps crashing, or the pod has not responded for a minute.": (
            "See [Troubleshoot](troubleshoot.md#an-agent-cannot-be-reached). While a pod serves, "
            "a named version waits for a silent agent."
        )
    },
    Id.NETWORK_POLICY: {
        "A NetworkPolicy keeps the operator from the agents. This causes a rolling update only for "
        "an image. The release of a named version waits instead.": (
            "[Open the agents' port](cluster.md#network-policies)."
        )
    },
    Id.CANNOT_PULL: {
        "Running pods cannot pull the image, as after `kind load`.": "Push the image to a registry."
    },
    Id.IMAGE_NOT_FOLLOWED: {
        "The HotUpgrade has no `artifact`, or its spec is invalid.": (
            "Set `artifact.source` to `{oci: {}}`, or correct what `lint` names."
        )
    },
    Id.ROLLOUT_UNDER_WAY: {
        "The image changed during a rolling update.": (
            "Let each rollout end before you start the next release."
        )
    },
    Id.ROLLOUT_PAUSED: {
        "The image changed while the workload had `paused` or a `partition`.": (
            "Use [steps](canary.md) instead."
        )
    },
    Id.NOT_HELD: {
        "No operator answered when the image changed. This ID also stands for a cause that has "
        "ended before an operator saw it.": "Run two replicas of the operator."
    },
    Id.HOLD_REMOVED: {
        "The label `hotupgrade.io/held` was removed.": "Keep other tools from removing that label."
    },
    Id.PODS_NOT_KEPT: {
        "The pods were upgraded, but a policy refused their new labels or their ReplicaSet.": POLICY
    },
    Id.HAS_OWNER: {
        "Another controller owns the workload, so `enable` refuses it.": (
            "See [Other operators](policies.md#other-operators)."
        )
    },
    Id.RESOURCE_SHORTAGE: {
        "The launcher lacked processes, files or kernel memory in three tries.": (
            "Raise the limit that the message names."
        )
    },
}
FAMILIES = (
    Family(
        "An init container cannot run again",
        "Kubernetes runs init containers only when a pod starts. For a followed image, hotupgrade "
        "[runs a copy](configuration.md#migrations) of each init container that has the app's "
        "image. If that is not possible, only a new pod can do the init container's work. The "
        "general cure is to move that work into the app's command. If the init container need not "
        "change with the app, you can give it an image of its own instead.",
        {
            Id.INIT_NOT_ALLOWED: "The chart does not allow such copies. Install it with "
            "`images.whole`.",
            Id.INIT_MIGRATES: "With scope Path, the init container writes to a persistent volume, "
            "and `goBack` is not `Always`. Use scope Image.",
            Id.INIT_MEMORY: "The copy does not fit beside the old process in the pod's memory "
            "limit. Give the init container a lower limit than the app, or set `overlap: Never`.",
            Id.INIT_CANNOT_RUN: "The init container uses something that a copy cannot have, and "
            "the message names it. Examples are a `subPath`, a device, a `resourceFieldRef` "
            "without `containerName`, and a volume that it writes for a container that does not "
            "run again. A native sidecar with the app's image has this cause too.",
            Id.INIT_CANNOT_START: "The copy has failed to start. Correct what the message names.",
            Id.INIT_REPOSITORY: "The new image is from another repository than the pod's, which "
            "the chart's policies forbid for a copy. This happens only once.",
            Id.INIT_PREPARES_FILES: "An init container with another image, which never runs "
            "again, may prepare files for the app. It writes an `emptyDir` that the app mounts "
            "(except at `/tmp`) or reads with `fileKeyRef`. It also uses a ConfigMap or a Secret, "
            "or does more than copy files of its image and set their owners.",
        },
    ),
    Family(
        "A probe cannot check the new process",
        "The old process could make one of the container's probes pass, so the probe says nothing "
        "about the new version. Give the agent a check of its own in "
        "[`spec.health`](rules.md#probes).",
        {
            Id.UNUSABLE_PROBE: "The probe cannot tell the processes apart, for example because it "
            "reads a file in an `emptyDir`.",
            Id.PROCESS_PROBE: "The probe looks at processes, as `pgrep` does, and two would run. "
            "`overlap: Never` helps too.",
            Id.FILE_PROBE: "The probe looks at a file of the container, as `cat /tmp/ready` does. "
            "`overlap: Never` together with scope Image helps too.",
            Id.POD_PROBE_OR_HOOK: "Another webhook has given the pod such a probe, or an unusable "
            "hook. For a hook, set `handoff.podTermination: Ignore`.",
        },
    ),
    Family(
        "Causes that happen only once",
        "You need not act on these causes. The rolling update removes each of them, so the next "
        "release can go hot again.",
        {
            Id.OUTDATED_POD: "The pod is older than [a field of the HotUpgrade]"
            "(rules.md#fields-for-new-pods), or its agent or launcher is too old for the release.",
            Id.COMMAND_CHANGED: "The image has another [command or stop signal]"
            "(rules.md#command-and-stop-signal). Or an init container with the app's image has no "
            "`command`, and no node has reported the image's. Set that `command` if this recurs.",
            Id.CANNOT_COMPARE: "With scope Path, the pod's first image cannot be listed, for "
            "example because its tag has moved. Or the pod has too many containers to report the "
            "result.",
            Id.TOO_MANY_IMAGES: f"The pod already keeps {pod_checks.MAX_IMAGES} images on its "
            "node, which a new pod frees. This does not apply to a rollback to a stable image.",
            Id.ABANDONED_CONTAINER: "A restart of the kubelet, or the loss of the pod's sandbox, "
            "has interrupted one of hotupgrade's ephemeral containers.",
            Id.POD_REPLACED: "A version [did not start]"
            "(rollback.md#a-version-fails-after-the-old-one-has-stopped) in a pod, or somebody "
            "deleted a pod during the release.",
            Id.EDIT_DURING_HALT: "You edited the pod template while the release was "
            "[halted](rollback.md#what-to-do).",
            Id.NO_RUNNING_POD: "The workload had no pods, or every pod failed before its app ran, "
            "for example in an init container.",
        },
    ),
)
IN_A_FAMILY = frozenset(cause for family in FAMILIES for cause in family.cases)
# These are no rows of the table. Its docstring says where they are decided.
OF_IMAGES = (
    Id.SCOPE_MISSING,
    Id.IMAGE_DIFFERS,
    Id.COMMAND_CHANGED,
    Id.CANNOT_COMPARE,
    Id.NO_DIGEST,
)
OTHERS: dict[Id, tuple[str, ...]] = {
    **dict.fromkeys(
        (
            Id.NETWORK_POLICY,
            Id.CANNOT_PULL,
            Id.IMAGE_NOT_FOLLOWED,
            Id.ROLLOUT_UNDER_WAY,
            Id.ROLLOUT_PAUSED,
            Id.NOT_HELD,
            Id.HOLD_REMOVED,
            Id.EDIT_DURING_HALT,
            Id.PODS_NOT_KEPT,
        ),
        (Reason.WORKLOAD_ROLLING,),
    ),
    Id.NO_RUNNING_POD: (Reason.WORKLOAD_ROLLING, Reason.SCALED_TO_ZERO),
    Id.RESOURCE_SHORTAGE: (FallbackReason.RESOURCE_SHORTAGE.value,),
    Id.POD_REPLACED: (Reason.POD_REPLACED,),
    Id.HAS_OWNER: (),
}
STOPS_FIRST: dict[Id, str] = {
    Id.RECREATE: "The workload's strategy is `Recreate`.",
    Id.DATA_VOLUME: "The app can write to a persistent volume that "
    "[only one pod uses](rules.md#volumes-and-locks).",
    Id.DEVICE: "The app has a device: an extended resource such as a GPU, huge "
    "pages, a resource claim, `volumeDevices`, or a device file of the node.",
    Id.INIT_WRITES_VOLUME: f"{INIT} writes a volume of the app.",
    Id.STATEFUL_SET: "The workload is a StatefulSet.",
    Id.NO_SURGE: "`maxSurge` is 0. That is the default of a DaemonSet.",
    Id.ONE_IDENTITY: "The running app shows [a sign of one identity]"
    "(rules.md#signs-of-one-identity).",
    Id.OVERLAP_NEVER: "The HotUpgrade has `overlap: Never`.",
    Id.LOCK_OR_WORKER: "The running app holds a lock in a volume, or listens on no socket.",
}


def tables() -> str:
    """Raises KeyError for an ID without words."""
    sections: dict[str, dict[Id, tuple[str, ...]]] = {title: {} for title in SECTIONS.values()}
    for check in table.CHECKS:
        if check.id:
            sections[SECTIONS[check.excludes]][check.id] = (check.reason.value,)
    of_pods = (cause for rows in table.IMAGE_CHECKS.values() for _, cause in rows)
    of_images = (*OF_IMAGES, *of_pods, Id.TOO_MANY_IMAGES)
    sections["When a pod gets the image"] = dict.fromkeys(
        of_images, (FallbackReason.REQUIRES_RESTART.value,)
    )
    of_running = sections["In a running pod"] = {}
    for _, cause, reason in (row for rows in table.POD_CHECKS.values() for row in rows):
        # An ID has one anchor, also if a manifest can show the same cause.
        section = next((each for each in sections.values() if cause in each), of_running)
        section[cause] = tuple(dict.fromkeys((*section.get(cause, ()), reason.value)))
    sections["Other causes"] = OTHERS
    reasons = {cause: each for rows in sections.values() for cause, each in rows.items()}
    texts = {title: _section(rows) for title, rows in sections.items()}
    stops = "".join(
        f"| {_anchor(check.id)} | {STOPS_FIRST[check.id]} |\n"
        for check in table.STOP_FIRST_CHECKS
        if check.id
    )
    return (
        f"\n## The usual causes\n\n{_table(USUAL, reasons)}"
        + "".join(_family(family, reasons) for family in FAMILIES)
        + "".join(f"\n## {title}\n\n{text}" for title, text in texts.items() if text)
        + "\n## What makes a workload stop first\n\n"
        + "These facts cause no rolling update by themselves. They allow only one process in a "
        + "pod, so the old process [stops first](concepts.md#stop-first):\n\n"
        + f"| ID | Cause |\n|---|---|\n{stops}\n"
    )


def _section(reasons: Mapping[Id, tuple[str, ...]]) -> str:
    """An ID has one anchor, so a usual cause gets only a link here."""
    links = ", ".join(f"[`{cause}`](#{cause})" for cause in reasons if cause in USUAL)
    own = [cause for cause in reasons if cause not in USUAL and cause not in IN_A_FAMILY]
    parts = [f"See also {links}.\n"] * bool(links) + [_table(own, reasons)] * bool(own)
    return "\n".join(parts)


def _family(family: Family, reasons: Mapping[Id, tuple[str, ...]]) -> str:
    rows = "".join(
        f"| {_anchor(cause)} | {text} | {_quoted(reasons[cause])} |\n"
        for cause, text in family.cases.items()
    )
    head = "| ID | Case | Reason |\n|---|---|---|\n"
    return f"\n## {family.title}\n\n{family.explanation}\n\n{head}{rows}"


def _table(causes: Iterable[Id], reasons: Mapping[Id, tuple[str, ...]]) -> str:
    """Further rows of an ID have neither the ID nor its reason."""
    lines = ["| ID | Cause | Cure | Reason |\n|---|---|---|---|\n"]
    for cause in causes:
        name, reason = _anchor(cause), _quoted(reasons[cause])
        for text, cure in CURES[cause].items():
            lines.append(f"| {name} | {text} | {cure} | {reason} |\n")
            name = reason = ""
    return "".join(lines)


def _quoted(reasons: Iterable[str]) -> str:
    return ", ".join(f"`{each}`" for each in reasons)


def _anchor(cause: Id) -> str:
    return f'<a id="{cause}"></a>`{cause}`'
