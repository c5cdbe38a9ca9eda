"""Identifies an object of one kind in the cluster."""

from collections.abc import Callable

ObjectKey = tuple[str, str]  # namespace and name
# Gets the namespace and name of a HotUpgrade that has to be reconciled.
Subscriber = Callable[[str, str], None]
