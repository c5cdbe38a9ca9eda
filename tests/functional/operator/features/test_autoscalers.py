"""The operator's calls for autoscalers, against the embedded API server."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace

import pytest

from hotupgrade_api.resource import LABEL_HELD
from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.features.autoscalers.autoscaler import name_of
from hotupgrade_operator.features.autoscalers.client import Autoscalers
from hotupgrade_operator.features.autoscalers.holding import NO_AUTOSCALERS
from hotupgrade_operator.features.autoscalers.observer import AutoscalerObserver
from hotupgrade_operator.release.model.observation import Observation
from tests.functional.operator.kopf_parts import Queue, watched_by_kopf
from tests.functional.operator.operator_parts import Trouble, embedded_api, until
from tests.worlds.autoscaled_world import Object, autoscaled, horizontal, scaled
from tests.worlds.world import GOOD, spec

HORIZONTAL, SCALED = "horizontalpodautoscalers", "scaledobjects"
MANAGED = [{"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "name": "web", "uid": "u"}]
SEEN = autoscaled(GOOD).seen
IGNORES = replace(SEEN, spec=spec(GOOD))


@dataclass
class Parts:
    server: ApiServer
    autoscalers: Autoscalers
    observer: AutoscalerObserver
    queue: Queue

    async def hold(self, seen: Observation = SEEN) -> None:
        for each in (await self.observer.observe(seen)).found:
            one = each.autoscaler
            await self.autoscalers.patch("default", one.kind, one.metadata.name, one.hold("web"))

    def has(self, plural: str, name: str = "web") -> Object:
        found = self.server.get(plural, "default", name)
        assert found is not None
        metadata = {key: found["metadata"].get(key) or {} for key in ("labels", "annotations")}
        return {**metadata, "spec": found["spec"]}


@asynccontextmanager
async def parts(
    *found: Object, trouble: Trouble | None = None, enabled: bool = True
) -> AsyncIterator[Parts]:
    """While the held autoscalers are watched."""
    async with embedded_api(trouble) as (server, api):
        for each in found:
            plural = SCALED if each["kind"] == "ScaledObject" else HORIZONTAL
            await server.put(kind_of(plural), "default", each)
        async with watched_by_kopf(api, AUTOSCALING=str(enabled).lower()) as watched:
            autoscalers = watched.autoscalers
            yield Parts(server, autoscalers, AutoscalerObserver(autoscalers), watched.queue)


async def test_autoscalers_of_a_deleted_hot_upgrade_are_restored() -> None:
    async with parts(horizontal(), scaled()) as found:
        before = found.has(HORIZONTAL), found.has(SCALED)
        await found.hold()
        await until(lambda: len(found.autoscalers.held.names_of("default", "web")) == 2)
        assert set(found.queue.added) == {("default", "web")}
        assert found.has(HORIZONTAL) != before[0]
        assert found.has(SCALED) != before[1]
        assert await found.autoscalers.release("default", "web")
        assert (found.has(HORIZONTAL), found.has(SCALED)) == before
        await until(lambda: not found.autoscalers.held.names_of("default", "web"))


async def test_nothing_is_requested_if_nothing_is_to_be_held() -> None:
    trouble = Trouble()
    async with parts(horizontal(), trouble=trouble) as found:
        await until(lambda: trouble.asked[HORIZONTAL] == trouble.asked[SCALED] == 1)  # the watch
        assert await found.observer.observe(IGNORES) == NO_AUTOSCALERS
        assert await found.autoscalers.release("default", "web")
        assert trouble.asked[HORIZONTAL] == trouble.asked[SCALED] == 1


async def test_held_autoscaler_is_observed_after_the_mode_was_changed() -> None:
    async with parts(horizontal(labels={LABEL_HELD: "web"})) as found:
        await until(lambda: bool(found.autoscalers.held.names_of("default", "web")))
        assert (await found.observer.observe(IGNORES)).held


async def test_operator_without_the_right_makes_no_requests() -> None:
    trouble = Trouble()
    async with parts(horizontal(), trouble=trouble, enabled=False) as found:
        assert await found.observer.observe(SEEN) == NO_AUTOSCALERS
        assert await found.autoscalers.release("default", "web")
        assert trouble.asked[HORIZONTAL] == trouble.asked[SCALED] == 0


async def test_what_keda_manages_is_left_to_keda() -> None:
    """It has the labels of its ScaledObject."""
    managed = horizontal("keda-hpa-web", ownerReferences=MANAGED, labels={LABEL_HELD: "web"})
    async with parts(managed, scaled()) as found:
        view = await found.observer.observe(SEEN)
        assert [name_of(each.autoscaler) for each in view.found] == ["ScaledObject web"]


async def test_keda_need_not_be_installed() -> None:
    async with parts(horizontal(), trouble=Trouble(absent={SCALED})) as found:
        view = await found.observer.observe(SEEN)
        assert [name_of(each.autoscaler) for each in view.found] == ["HorizontalPodAutoscaler web"]


async def test_upgrade_goes_on_if_autoscalers_cannot_be_read() -> None:
    async with parts(horizontal(), trouble=Trouble(throttled={HORIZONTAL: 1})) as found:
        view = await found.observer.observe(SEEN)
        assert view.problem.startswith("cannot read the autoscalers: 429")


async def test_refused_patch_is_reported_and_not_repeated_at_once() -> None:
    trouble = Trouble(denied={HORIZONTAL})
    async with parts(horizontal(), trouble=trouble) as found:
        with pytest.raises(ApiError):
            await found.hold()
        (refused,) = (await found.observer.observe(SEEN)).found
        assert refused.error.endswith("denied the request: no")
        assert refused.retry_later
        trouble.denied.clear()
        await found.hold()
        (held,) = (await found.observer.observe(SEEN)).found
        assert (held.held, held.error, held.retry_later) == (True, "", False)


async def test_autoscaler_that_has_changed_since_is_not_patched() -> None:
    async with parts(horizontal()) as found:
        (seen,) = (await found.observer.observe(SEEN)).found
        changed = horizontal(behavior={"scaleUp": {"selectPolicy": "Min"}})
        await found.server.put(kind_of(HORIZONTAL), "default", changed)
        with pytest.raises(ApiError) as caught:
            patch = seen.autoscaler.hold("web")
            await found.autoscalers.patch("default", seen.autoscaler.kind, "web", patch)
        assert caught.value.conflict
        (after,) = (await found.observer.observe(SEEN)).found
        assert after.error == ""  # the next reconcile holds it
