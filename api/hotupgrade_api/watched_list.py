"""The loop that keeps a copy of a list of objects current, for the operator and the plugin.

https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes
"""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import aclosing
from typing import ClassVar, Protocol

from msgspec import Raw

Key = tuple[str, str]  # namespace and name


class Change(Protocol):
    type: str  # ADDED, MODIFIED, DELETED, BOOKMARK
    object: Raw

    @property
    def version(self) -> str:
        """Where a watch continues from."""


class WatchedList(ABC):
    """A subclass has the connection and the copy. Each of its `failures` leads to a new list."""

    failures: ClassVar[tuple[type[Exception], ...]]
    pause_seconds: ClassVar[float]  # between two watches: the server may end each at once

    @property
    def is_needed(self) -> bool:
        return True

    async def follow(self) -> None:
        while self.is_needed:
            try:
                version = await self._list()
                while self.is_needed:
                    version = await self._watch(version)
                    await asyncio.sleep(self.pause_seconds)
            except self.failures as error:
                await asyncio.sleep(self.failed(error))

    async def _list(self) -> str:
        found, last = set[Key](), ""
        async for items, version in self.pages():
            found.update(filter(None, (self.put(raw, listed=True) for raw in items)))
            last = version
        self.finish_list(found)
        return last

    async def _watch(self, version: str) -> str:
        change = None
        async with aclosing(self.changes(version)) as changes:
            async for change in changes:
                if change.type == "DELETED":
                    self.delete(change.object)
                elif change.type != "BOOKMARK":
                    self.put(change.object, listed=False)
        return change.version if change else version

    @abstractmethod
    def pages(self) -> AsyncIterator[tuple[Sequence[Raw], str]]:
        """Yields the objects of each page, and the version of the list."""

    @abstractmethod
    def changes(self, version: str) -> AsyncGenerator[Change]:
        """Yields those since that version, until the server ends the watch."""

    @abstractmethod
    def put(self, raw: Raw, *, listed: bool) -> Key | None:
        """Returns None if the object is ignored."""

    @abstractmethod
    def delete(self, raw: Raw) -> None: ...

    @abstractmethod
    def finish_list(self, found: set[Key]) -> None:
        """The list is complete, so all other objects were deleted."""

    @abstractmethod
    def failed(self, error: Exception) -> float:
        """Returns the seconds until the next list."""
