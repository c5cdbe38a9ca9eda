"""Names each cause of a rolling update, and each cause of a stop before the new process starts.

A reason such as RequiresRestart stands for many causes. An ID stands for one: the status stores it,
the plugin prints it, and docs/rolling-updates.md has an anchor for it. Users search for it and
compare it in scripts, so an ID never changes and is never removed.
"""

from dataclasses import dataclass
from enum import StrEnum
from typing import Self

import msgspec

from hotupgrade_api.image_status import ResolvedImage


class CauseId(StrEnum):
    """The ID of a cause. `words` is a short description that fits into a column of a table."""

    words: str

    def __new__(cls, value: str, words: str) -> Self:
        member = str.__new__(cls, value)
        member._value_, member.words = value, words
        return member

    # Only one process may run.
    RECREATE = "recreate", "the strategy is Recreate"
    DATA_VOLUME = "data-volume", "it writes a volume for one pod"
    DEVICE = "device", "it has a device"
    INIT_WRITES_VOLUME = "init-writes-volume", "an init container writes its volume"
    STATEFUL_SET = "stateful-set", "it is a StatefulSet"
    NO_SURGE = "no-surge", "maxSurge is 0"
    ONE_IDENTITY = "one-identity", "another service knows it by its pod"
    OVERLAP_NEVER = "overlap-never", "overlap is Never"
    LOCK_OR_WORKER = "lock-or-worker", "it holds a lock, or listens nowhere"
    # The HotUpgrade.
    OVERLAP_MISSING = "overlap-missing", "overlap is not set"
    SCOPE_MISSING = "scope-missing", "the app is a folder, and scope is not set"
    ROLLING_STRATEGY = "rolling-strategy", "strategy.type is RollingUpdate"
    REQUIRES_RESTART = "requires-restart", "artifact.requires is Restart"
    IMAGE_NOT_FOLLOWED = "image-not-followed", "no valid HotUpgrade follows the image"
    MODE_CANNOT_STOP = "mode-cannot-stop", "its mode cannot stop first"
    STEP_NEEDS_OVERLAP = "step-needs-overlap", "a step needs two versions at a time"
    # The workload.
    TEMPLATE_CHANGED = "template-changed", "more than the image changes"
    LABEL_IN_USE = "label-in-use", "something uses the version label"
    MAX_UNAVAILABLE = "max-unavailable", "no pod may stop"
    ON_DELETE = "on-delete", "the update strategy is OnDelete"
    HAS_OWNER = "has-owner", "another controller owns it"
    UNREADABLE_TEMPLATE = "unreadable-template", "the pod template cannot be read"
    UNKNOWN_FIELD = "unknown-field", "an unknown field changes"
    POST_START_HOOK = "post-start-hook", "it has a postStart hook"
    POST_START_REQUEST = "post-start-request", "its postStart hook is a request"
    PRE_STOP_HOOK = "pre-stop-hook", "it has a preStop hook"
    AUTOSCALER = "autoscaler", "an autoscaler would take a second process's memory for load"
    OWN_TLS = "own-tls", "it terminates TLS itself, with a preStop sleep or one pod"
    PRE_STOP_REQUEST = "pre-stop-request", "its preStop hook is a request"
    PRE_STOP_OF_REPLICA = "pre-stop-of-replica", "its preStop hook may start a failover"
    UNUSABLE_PROBE = "unusable-probe", "a probe cannot ask the new process"
    PROCESS_PROBE = "process-probe", "a probe looks at processes"
    FILE_PROBE = "file-probe", "a probe looks at a file"
    READINESS_GATE = "readiness-gate", "it has a readiness gate"
    FETCHED_VOLUME = "fetched-volume", "only a new pod fetches a volume"
    REAL_PATH = "real-path", "a tracer looks for its program's path"
    SCTP_PORT = "sctp-port", "it has an SCTP port"
    UNKNOWN_STOP_SIGNAL = "unknown-stop-signal", "its stop signal is unknown"
    OTHER_CONTAINER = "other-container", "another container runs its named version"
    INIT_PREPARES_FILES = "init-prepares-files", "an init container prepares its files"
    INIT_NOT_ALLOWED = "init-not-allowed", "an init container needs images.whole"
    INIT_CANNOT_RUN = "init-cannot-run", "an init container cannot run again"
    INIT_REPOSITORY = "init-repository", "an init container has another repository"
    INIT_MEMORY = "init-memory", "an init container lacks memory"
    INIT_MIGRATES = "init-migrates", "an init container migrates its data"
    CONTAINER_CANNOT_RESTART = "container-cannot-restart", "its container cannot restart alone"
    SECOND_CONTAINER = "second-container", "it cannot run in a second container"
    NO_TWIN = "no-twin", "its pods get no twin"
    # The cluster.
    INJECTION_SUSPENDED = "injection-suspended", "the cluster refuses injected pods"
    OLD_KERNEL = "old-kernel", "Linux is older than 5.10"
    OLD_KERNEL_FOR_STOP = "old-kernel-for-stop", "Linux is older than 5.19"
    WEBHOOK_AT_START = "webhook-at-start", "a webhook prepares each new pod"
    WEBHOOK_VALUE = "webhook-value", "a webhook derives a value from the version"
    POD_REFUSED = "pod-refused", "a policy refuses the new version"
    NETWORK_POLICY = "network-policy", "a NetworkPolicy blocks the agent"
    # The image.
    IMAGE_DIFFERS = "image-differs", "more than the app's files differ"
    COMMAND_CHANGED = "command-changed", "the image has another command or stop signal"
    CANNOT_PULL = "cannot-pull", "running pods cannot pull the image"
    CANNOT_COMPARE = "cannot-compare", "the images cannot be compared"
    NO_DIGEST = "no-digest", "the node reports no digest"
    NO_COPY = "no-copy", "a pod cannot get the app's files"
    NO_IMAGE_CHANGE = "no-image-change", "a pod cannot change its image"
    INIT_CANNOT_START = "init-cannot-start", "the copy of an init container cannot start"
    ABANDONED_CONTAINER = "abandoned-container", "the kubelet has not started a container"
    TOO_MANY_IMAGES = "too-many-images", "a pod keeps too many images"
    # A running pod.
    NO_LAUNCHER = "no-launcher", "a pod has no launcher"
    NOT_CAPABLE = "not-capable", "the launcher cannot work in a pod"
    OUTDATED_POD = "outdated-pod", "a pod is older than the HotUpgrade's spec"
    POD_CANNOT_STOP = "pod-cannot-stop", "a pod was not created to stop first"
    POD_PROBE_OR_HOOK = "pod-probe-or-hook", "a pod has an unusable probe or hook"
    CPU_LIMIT = "cpu-limit", "the CPU limit is too low for two processes"
    MEMORY_LIMIT = "memory-limit", "the memory limit is too low for two processes"
    POD_MEMORY_LIMIT = "pod-memory-limit", "sidecars share the pod's memory limit"
    OWN_SERVERS = "own-servers", "its servers may call the old version"
    SHARED_FILE = "shared-file", "two versions would share a file"
    RESOURCE_SHORTAGE = "resource-shortage", "a pod lacks processes, files or kernel memory"
    HAND_OVER_FAILED = "hand-over-failed", "the new process cannot take over"
    PROGRAM_INCOMPLETE = "program-incomplete", "a pod lacks the program or its libraries"
    CONFIGURATION = "configuration", "a pod cannot apply the new configuration"
    NO_VERSION_STARTS = "no-version-starts", "no version starts in a pod"
    NO_RESPONSE = "no-response", "a pod does not respond"
    # The rollout.
    ROLLOUT_PAUSED = "rollout-paused", "the workload is paused, or has a partition"
    ROLLOUT_UNDER_WAY = "rollout-under-way", "a rolling update was under way"
    NOT_HELD = "not-held", "the operator did not hold the rollout"
    HOLD_REMOVED = "hold-removed", "the rollout's hold was removed"
    EDIT_DURING_HALT = "edit-during-halt", "the pod template changed during a halt"
    PODS_NOT_KEPT = "pods-not-kept", "the workload replaced the upgraded pods"
    POD_REPLACED = "pod-replaced", "a pod was replaced during the upgrade"
    NO_RUNNING_POD = "no-running-pod", "no pod was running"


WORDS = {each.value: each.words for each in CauseId}


def describe_cause(cause: str) -> str:
    """Returns the ID with its description. An ID from a later release of hotupgrade has none."""
    return f"{cause}: {WORDS[cause]}" if cause in WORDS else cause


@dataclass(frozen=True)
class Cause:
    """A cause of a rolling update with its message. `id` is empty if an earlier release of
    hotupgrade has stored the message."""

    id: str = ""
    text: str = ""

    def __bool__(self) -> bool:
        return bool(self.text)

    @classmethod
    def of_image(cls, image: ResolvedImage) -> Self:
        return cls(image.cause, image.refused)

    def written_to(self, image: ResolvedImage) -> ResolvedImage:
        """Returns the image marked as one that running pods cannot get. A cause without a message
        clears that mark."""
        return msgspec.structs.replace(image, refused=self.text, cause=str(self.id) if self else "")


NO_CAUSE = Cause()
