"""Pure: ages as kubectl writes them, such as 5m."""

from datetime import datetime

# Unit, its seconds, the smallest number that is shown in it.
STEPS = (("d", 86400, 2), ("h", 3600, 3), ("m", 60, 2))


def age(time: str | None, now: datetime) -> str:
    """time: RFC 3339. `?` if it is missing or invalid."""
    try:
        past = now - datetime.fromisoformat(time or "")
    except ValueError, TypeError:
        return "?"
    seconds = max(0, int(past.total_seconds()))
    for unit, length, least in STEPS:
        if seconds >= length * least:
            return f"{seconds // length}{unit}"
    return f"{seconds}s"
