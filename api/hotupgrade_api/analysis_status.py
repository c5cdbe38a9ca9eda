"""status.analysis, status.errors and status.secondTry of the HotUpgrade."""

from enum import StrEnum

from hotupgrade_api.wire import Wire

NOT_WATCHED = "errors were not watched: "  # the reason and the cure follow
BUT = "; but "  # in the message of Watched: why the counts may lack failed requests


class MetricPhase(StrEnum):
    RUNNING = "Running"
    SUCCESSFUL = "Successful"  # `count` measurements were good
    FAILED = "Failed"  # more than `failureLimit` were bad
    INCONCLUSIVE = "Inconclusive"  # neither good nor bad, or no samples: waits for a user
    ERROR = "Error"  # `consecutiveErrorLimit` queries in a row failed
    WAIVED = "Waived"  # a user promoted in spite of Inconclusive or Error: ignored from then on


class MetricStatus(Wire, frozen=True, kw_only=True):
    """One metric of spec.analysis, measured since startedAt."""

    name: str
    phase: MetricPhase = MetricPhase.RUNNING
    started_at: str = ""
    """RFC 3339."""
    measured_at: str = ""
    successful: int = 0
    failed: int = 0
    inconclusive: int = 0
    consecutive_errors: int = 0
    value: str = ""
    """The last value, shortened."""
    message: str = ""
    """Why it is not Successful."""
    mixed: bool = False
    """It was measured while both processes of a pod had traffic. It needs another good measurement
    when only the new ones have."""
    success: str = ""
    """When a measurement is good: the metric's condition, or the tolerance of a comparison."""
    failure: str = ""
    """The metric's condition for a bad measurement."""


class ErrorsPhase(StrEnum):
    NOT_WATCHED = "NotWatched"  # there are no counters, or too few requests
    WATCHED = "Watched"
    FAILED = "Failed"
    WAIVED = "Waived"  # a user has promoted a version that the errors had halted


class ErrorsStatus(Wire, frozen=True, kw_only=True):
    """The failed requests of the last release, and those of the version before it."""

    phase: ErrorsPhase | None = None
    """Watched also stays after a good release."""
    revision: str = ""
    image: str = ""
    """It is set if the workload rolls out this image by itself. That has no revision, unless it is
    rolled back."""
    started_at: str = ""
    """When its release began. RFC 3339."""
    read_at: str = ""
    """When an operator read these counts. The next one makes up for the time since. RFC 3339."""
    requests: int = 0
    """That the new version has answered, in the pods that were read."""
    errors: int = 0
    stable_requests: int = 0
    """That the old processes of those pods have answered in their whole life."""
    stable_errors: int = 0
    message: str = ""
    """Both rates, or why errors were not watched."""
    reason: str = ""
    """It is set if the version has not failed by its requests, but in status.secondTry."""
    after_rollback: str = ""
    """It is set if the previous version has failed as often after the rollback."""


class SecondTry(Wire, frozen=True, kw_only=True):
    """A version has failed beside the old process, so its rolling update gets a rollback window."""

    version: str = ""
    """Its revision, or the followed image."""
    since: str = ""
    """When it failed. RFC 3339."""
    has_window: bool = False
    """Whether the pods have it, and status.windowStartedAt is the start of that window."""


NO_ERRORS, NO_SECOND_TRY = ErrorsStatus(), SecondTry()
