"""What users and stored data rely on, one line for each promise: a name and what is true of it.

`python -m tests.contract.surface` prints the lines. A release keeps those of the release before,
and may add some.
"""

from tests.contract.surface import metrics, names, packages, programs, reasons, schemas, settings

PARTS = (schemas, names, settings, programs, packages, metrics, reasons)


def lines() -> list[str]:
    """Sorted, without duplicates."""
    return sorted({line for part in PARTS for line in part.lines()})
