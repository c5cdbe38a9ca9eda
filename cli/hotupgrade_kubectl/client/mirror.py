"""A current copy of a list of objects: one list, and then a watch.

https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes
"""

import asyncio
from collections.abc import Callable, Mapping
from contextlib import aclosing
from typing import Generic, TypeVar

import msgspec
from kubernetes.aio import client
from msgspec import Raw

from hotupgrade_api import clock
from hotupgrade_api.json_input import decode, decode_shared
from hotupgrade_kubectl.client.api_request import CannotReach, Forbidden, Page, pages, watch
from hotupgrade_kubectl.command_failed import CommandFailed
from hotupgrade_operator.for_plugin.objects import ObjectName

T = TypeVar("T")

IDLE_SECONDS = 30.0  # without a reader for so long, it stops
PAUSE_SECONDS = 1.0  # between two lists, and between two watches
OBJECTS_A_SECOND = 100  # a long list is repeated less often


class _Change(msgspec.Struct):
    type: str
    object: Raw


class Mirror(Generic[T]):
    """Works only while it is read. A user who may not watch gets repeated lists instead.

    read: makes an item of its JSON, or raises msgspec.DecodeError."""

    def __init__(
        self,
        api: client.ApiClient,
        what: str,
        path: str,
        query: Mapping[str, str],
        read: Callable[[Raw], T],
    ) -> None:
        self._api, self._what, self._path, self._query, self._read = api, what, path, query, read
        self._items: dict[tuple[str, str], T] = {}
        self._error: CommandFailed | None = None
        self._listed = asyncio.Event()
        self._read_at = 0.0
        self._task: asyncio.Task[None] | None = None

    @property
    def is_running(self) -> bool:
        return self._task is not None and not self._task.done()

    async def items(self) -> list[T]:
        """Raises the CommandFailed of the last list."""
        self._read_at = clock.monotonic()
        if not self.is_running:
            self._listed.clear()
            self._task = asyncio.create_task(self._follow())
        await self._listed.wait()
        if self._error is not None:
            raise self._error.with_traceback(None)
        return list(self._items.values())

    async def close(self) -> None:
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])

    @property
    def _is_read(self) -> bool:
        return clock.monotonic() - self._read_at < IDLE_SECONDS

    async def _follow(self) -> None:
        may_watch = True
        while self._is_read:
            version = await self._list()
            try:
                while version and may_watch and self._is_read:
                    version = await self._watch(version)
                    await asyncio.sleep(PAUSE_SECONDS)
            except Forbidden:
                may_watch = False
            except (CommandFailed, msgspec.DecodeError):
                pass  # the next list reports it, if it lasts
            await asyncio.sleep(PAUSE_SECONDS + len(self._items) / OBJECTS_A_SECOND)

    async def _list(self) -> str:
        """The list's resourceVersion; empty after an error."""
        found = {}
        try:
            async for page in pages(self._api, self._what, self._path, Page[Raw], self._query):
                for raw in page.items:
                    found[decode(raw, ObjectName).key] = self._read(raw)
            self._items, self._error = found, None
            return page.metadata.resource_version
        except msgspec.DecodeError as error:
            self._error = CannotReach(f"cannot {self._what}: cannot read the answer: {error}")
        except CommandFailed as error:
            self._error = error
        finally:
            self._listed.set()
        return ""

    async def _watch(self, version: str) -> str:
        """The resourceVersion to go on from; empty if only a list can tell."""
        query = {**self._query, "resourceVersion": version, "allowWatchBookmarks": "true"}
        async with aclosing(watch(self._api, self._what, self._path, query)) as lines:
            async for line in lines:
                change = decode_shared(line, _Change)
                if change.type == "ERROR":
                    return ""
                changed = decode(change.object, ObjectName)
                version = changed.metadata.resource_version
                if change.type == "DELETED":
                    self._items.pop(changed.key, None)
                elif change.type != "BOOKMARK":
                    self._items[changed.key] = self._read(change.object)
        return version
