"""Identifies an object of one kind in the cluster."""

from collections.abc import Callable

ObjectKey = tuple[str, str]  # namespace and name
Subscriber = Callable[[str, str], None]  # gets those of a HotUpgrade that has to be reconciled
