"""How messages name a route that does not fit spec.trafficRouting."""

from collections.abc import Sequence


class RouteMismatch(Exception):
    """The route object lacks what the spec needs; the message says what it has."""


def not_found(what: str) -> str:
    return f"cannot find {what}: must exist in the HotUpgrade's namespace"


def listed(names: Sequence[str]) -> str:
    return ", ".join(repr(name) for name in names) or "none"
