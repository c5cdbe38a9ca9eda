"""Lists the objects of one kind in pages, then watches them, as long as the operator runs."""

import asyncio
import logging
from typing import Generic, Protocol, TypeVar

import msgspec

from hotupgrade_operator.clients.api_call import AnswerTooLarge, decode_answer
from hotupgrade_operator.clients.api_error import ApiError
from hotupgrade_operator.clients.object_list import ObjectList
from hotupgrade_operator.clients.watch import WatchExpired, WatchTimeout, events, readable
from hotupgrade_operator.kube.object_key import ObjectKey

log = logging.getLogger("hotupgrade.operator")

PAGE_SIZE = 500
FIRST_PAUSE_SECONDS, MAX_PAUSE_SECONDS = 0.5, 30.0
ABSENT_SECONDS = 5.0


class Keyed(Protocol):
    @property
    def key(self) -> ObjectKey: ...


T = TypeVar("T", bound=Keyed)
T_contra = TypeVar("T_contra", contravariant=True)


class Store(Protocol[T_contra]):
    """Holds the objects of one kind."""

    def update(self, item: T_contra, /, listed: bool = False) -> None:
        """listed: it comes from a list, not from an event of the watch."""

    def delete(self, item: T_contra, /) -> None: ...

    def finish_list(self, found: set[ObjectKey]) -> None:
        """The list is complete: objects that are not in it were deleted."""


class _Metadata(msgspec.Struct, rename="camel"):
    resource_version: str = ""
    continue_: str = msgspec.field(default="", name="continue")


class _Page(msgspec.Struct):
    metadata: _Metadata
    items: list[msgspec.Raw] | None  # a list of metadata without objects has null


class ListWatch(Generic[T]):
    """kind: what an object is decoded to. what: its plural, for the log. absent_seconds: until it
    looks again for a kind whose CRD is not installed; None if the kind has no CRD."""

    def __init__(
        self,
        objects: ObjectList,
        kind: type[T],
        what: str,
        *,
        absent_seconds: float | None = ABSENT_SECONDS,
    ) -> None:
        self._objects = objects
        self._kind = kind
        self._what = what
        self._absent_seconds = absent_seconds
        self.watching = False  # whether the store is up to date, but for what is on its way

    async def run(self, store: Store[T]) -> None:
        """Until cancelled."""
        clock, pause, absent = asyncio.get_running_loop().time, 0.0, False
        while True:
            began = clock()
            try:
                version = await self.list(store)
                absent, self.watching = False, True
                while True:
                    version = await self._watch(version, store)
                    await asyncio.sleep(FIRST_PAUSE_SECONDS)  # the server may end each at once
            except WatchExpired as error:
                log.info("lists the %s again: %s", self._what, error)
                await asyncio.sleep(FIRST_PAUSE_SECONDS)  # a list is expensive
            except ApiError as error:
                self.watching = False
                if error.not_found and self._absent_seconds is not None:
                    if absent:  # one such answer may be that of a proxy
                        store.finish_list(set())
                    else:
                        log.warning("cannot watch %s: their CRD is not installed", self._what)
                    absent = True
                    await asyncio.sleep(self._absent_seconds)
                    continue
                pause = next_pause(pause, clock() - began, error.retry_after_seconds)
                log.warning("cannot watch %s, trying again in %g s: %s", self._what, pause, error)
                await asyncio.sleep(pause)

    async def list(self, store: Store[T]) -> str:
        """Returns the version to watch from."""
        found: set[ObjectKey] = set()
        start, limit = "", PAGE_SIZE
        while True:
            try:
                raw = await self._objects.page(limit, start)
            except AnswerTooLarge:
                if limit == 1:
                    raise
                limit = max(1, limit // 8)
                continue
            page = await decode_answer(raw, _Page)
            for each in page.items or ():
                if item := readable(each, self._kind):
                    found.add(item.key)
                    store.update(item, listed=True)
            start = page.metadata.continue_
            if not start:
                store.finish_list(found)
                return page.metadata.resource_version

    async def _watch(self, version: str, store: Store[T]) -> str:
        """Until the server ends the watch. Returns the version to continue from."""
        event = None
        try:
            async for event in events(self._objects, version):
                item = None if event.type == "BOOKMARK" else readable(event.object, self._kind)
                if item is not None and event.type == "DELETED":
                    store.delete(item)
                elif item is not None:
                    store.update(item)
        except WatchTimeout as error:
            log.info("watches the %s again: %s", self._what, error)
        return version if event is None else event.version


def next_pause(last: float, worked_seconds: float, retry_after_seconds: float) -> float:
    """Before the next try. last: the pause before this one. worked_seconds: how long it went well:
    some load balancers cut each watch after a while. retry_after_seconds: what the server asks
    for."""
    own = FIRST_PAUSE_SECONDS if worked_seconds > MAX_PAUSE_SECONDS else 2 * last
    return min(max(own, FIRST_PAUSE_SECONDS, retry_after_seconds), MAX_PAUSE_SECONDS)
