"""What the operator remembers of a source that it cannot trust yet, or any longer."""

from hotupgrade_api.wire import Wire


class SourceStatus(Wire, frozen=True, kw_only=True):
    """An agent fetches the file again, with growing pauses, until it has the right digest."""

    revision: str
    source: str = ""
    """A digest of the artifact with its URL and its name."""
    generation: int = 0
    """The generation of the spec that waits for this check. 0: a new pod could not use the
    source."""
    reason: str = ""
    """Of the last failure, such as FetchFailed or DigestMismatch. Empty: none so far."""
    message: str = ""
    pod: str = ""
    """The pod in which it failed."""
    time: str = ""
    """When it last failed, or else when the check began. RFC 3339."""
    failures: int = 0
