"""Names the conditions, their reasons, and the preflight checks. Released names must stay."""

from dataclasses import dataclass
from enum import StrEnum


class ConditionType(StrEnum):
    READY = "Ready"
    RECONCILING = "Reconciling"
    STALLED = "Stalled"
    FINISHED = "Finished"
    HALTED = "Halted"
    PROGRESSING = "Progressing"
    PAUSED = "Paused"
    AVAILABLE = "Available"
    VERIFIED = "Verified"
    HOT_CAPABLE = "HotCapable"
    FALLBACK = "Fallback"
    SUPERSEDED = "Superseded"
    DEGRADED = "Degraded"
    NETWORK_READY = "NetworkReady"
    PREFLIGHT = "Preflight"


class Reason(StrEnum):
    """The values of FailureReason, FallbackReason and RolloutState are reasons too."""

    ABORTED = "Aborted"
    ANALYSIS_ERROR = "AnalysisError"
    ANALYSIS_FAILED = "AnalysisFailed"
    ANALYSIS_INCONCLUSIVE = "AnalysisInconclusive"
    AS_EXPECTED = "AsExpected"
    BASE_MATCHES = "BaseMatches"
    CANNOT_LOOK = "CannotLook"
    CANNOT_OPEN = "CannotOpen"
    CANNOT_TELL = "CannotTell"
    CHECKING_SOURCE = "CheckingSource"
    DATA_VERSION_REFUSED = "DataVersionRefused"
    DIGEST_MATCHES = "DigestMatches"
    FAILED = "Failed"
    FORBIDDEN = "Forbidden"
    HOST_UNREACHABLE = "HostUnreachable"
    HOT_CAPABLE = "HotCapable"
    IGNORED = "Ignored"
    IMAGE_IGNORED = "ImageIgnored"
    IMAGE_UNAVAILABLE = "ImageUnavailable"
    IMPOSSIBLE = "Impossible"
    INJECTION_SUSPENDED = "InjectionSuspended"
    INVALID_SPEC = "InvalidSpec"
    MANAGED = "Managed"
    NO_AGENT_ANSWERED = "NoAgentAnswered"
    NO_ARTIFACT = "NoArtifact"
    NO_POD_READY = "NoPodReady"
    NO_PODS = "NoPods"
    NO_POLICIES = "NoPolicies"
    NOT_FETCHED = "NotFetched"
    NOT_HALTED = "NotHalted"
    NOT_HOT_CAPABLE = "NotHotCapable"
    NOT_IMPLEMENTED = "NotImplemented"  # only in a status that an earlier release wrote
    NOT_LOOKED = "NotLooked"
    NOT_NEEDED = "NotNeeded"
    NOT_PAUSED = "NotPaused"
    NOT_STALLED = "NotStalled"
    OTHER_HOT_UPGRADE = "OtherHotUpgrade"
    OTHER_IMAGE = "OtherImage"
    PASSED = "Passed"
    PATH_SHUT = "PathShut"
    PATHS_OPEN = "PathsOpen"
    PAUSE_STEP = "PauseStep"
    PAUSED = "Paused"
    PAUSED_BY_REQUEST = "PausedByRequest"
    PAUSED_BY_SPEC = "PausedBySpec"
    POD_CREATION_FAILED = "PodCreationFailed"
    POD_REPLACED = "PodReplaced"
    PODS_NOT_REPLACED = "PodsNotReplaced"
    OTHER_PODS_READY = "OtherPodsReady"
    PODS_READY = "PodsReady"
    PREFLIGHT = "Preflight"
    PROGRESS_DEADLINE_EXCEEDED = "ProgressDeadlineExceeded"
    RESOLVING_IMAGE = "ResolvingImage"
    ROLLING_OUT = "RollingOut"
    ROLLOUT_UNDER_WAY = "RolloutUnderWay"
    ROLLOUT_UNDONE = "RolloutUndone"
    ROUTE_NOT_FOUND = "RouteNotFound"
    SCALED_TO_ZERO = "ScaledToZero"
    SETTLED = "Settled"
    SOURCE_NOT_CHECKED = "SourceNotChecked"
    SOURCE_UNAVAILABLE = "SourceUnavailable"
    SUPERSEDED = "Superseded"
    UNDO_FAILED = "UndoFailed"
    UNDONE = "Undone"
    UPGRADED = "Upgraded"
    UPGRADING = "Upgrading"
    WARNINGS = "Warnings"
    WORKLOAD_NOT_FOUND = "WorkloadNotFound"
    WORKLOAD_ROLLING = "WorkloadRolling"


# A user or an analysis has rejected the version, so only a user can lift the rejection.
DELIBERATE_REJECTIONS = (Reason.ABORTED, Reason.UNDONE, Reason.ANALYSIS_FAILED)


class PreflightCheck(StrEnum):
    PODS_CAPABLE = "PodsCapable"
    TWIN = "Twin"
    MEMORY_HEADROOM = "MemoryHeadroom"
    CPU_HEADROOM = "CpuHeadroom"
    MEMORY_RETURNED = "MemoryReturned"
    STORE_ROOM = "StoreRoom"
    NETWORK_POLICIES = "NetworkPolicies"
    ROUTES = "Routes"
    AUTOSCALERS = "Autoscalers"
    DARK_PROBE = "DarkProbe"
    LIVENESS_PROBE = "LivenessProbe"
    STARTUP_PROBE = "StartupProbe"
    OWN_SERVERS = "OwnServers"
    LAUNCHER_SETTINGS = "LauncherSettings"
    STOP_SIGNAL = "StopSignal"
    PROBES = "Probes"
    PRE_STOP_HOOKS = "PreStopHooks"
    SHARED_VOLUMES = "SharedVolumes"
    PORTS = "Ports"
    STOP_FIRST = "StopFirst"  # only passes, and says why
    OVERLAP = "Overlap"
    SCOPE = "Scope"
    POD_START = "PodStart"
    UNKNOWN_FIELDS = "UnknownFields"
    ADMISSION = "Admission"
    INJECTION = "Injection"
    ROLLOUT = "Rollout"
    NODES = "Nodes"
    OPERATOR_LIMITS = "OperatorLimits"


# Somebody has to create or change the workload or a route first.
MISSING_OBJECT_REASONS = (Reason.WORKLOAD_NOT_FOUND, Reason.ROUTE_NOT_FOUND)

# If one of these checks blocks, the upgrade waits. For the others, pods are replaced.
CHECKS_THAT_WAIT = (
    PreflightCheck.STORE_ROOM,
    PreflightCheck.NETWORK_POLICIES,
    PreflightCheck.ROUTES,
)


@dataclass(frozen=True)
class ConditionContent:
    status: str  # True, False or Unknown
    reason: str
    message: str = ""


def true(reason: str, message: str = "") -> ConditionContent:
    return ConditionContent("True", reason, message)


def false(reason: str, message: str = "") -> ConditionContent:
    return ConditionContent("False", reason, message)


def unknown(reason: str, message: str = "") -> ConditionContent:
    return ConditionContent("Unknown", reason, message)
