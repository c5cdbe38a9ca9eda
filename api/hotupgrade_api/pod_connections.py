"""status.connections of the HotUpgrade: which process has the clients of one pod."""

from hotupgrade_api.wire import Wire


class PodConnections(Wire, frozen=True, kw_only=True):
    """The established connections of a pod in its current or last upgrade."""

    pod: str
    old: int = 0
    """On the process that the upgrade replaces."""
    new: int = 0
    """On the process that the upgrade started, while both run."""
    cut: int = 0
    """Still open when the old process got its stop signal."""
    probation: bool = False
    """The old process kept the clients. It is drained, and the new one is watched for another
    rollback window."""
    no_users: bool = False
    """The version was committed although no user was seen: only its probes have tested it."""
