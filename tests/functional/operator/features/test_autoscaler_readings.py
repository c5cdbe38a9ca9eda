"""How the operator learns of misled autoscalers, against the embedded API server."""

import asyncio
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from functools import partial

import msgspec

from hotupgrade_api.launcher_status import LauncherStatus, Mode, ProcessGeneration, ProcessState
from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.admission.autoscaler_webhook import size_of
from hotupgrade_operator.admission.injection.inject import inject
from hotupgrade_operator.admission.injection_reader import InjectionReader
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.features.autoscalers.holding import AutoscalerView
from hotupgrade_operator.features.autoscalers.reading_observer import (
    ReadingObserver,
    ResourceAutoscalers,
)
from hotupgrade_operator.features.reporting.metrics import hot_upgrade_metrics
from hotupgrade_operator.objects.records.enlargement import new_enlargement
from hotupgrade_operator.release.model.observation import PodObservation
from tests.functional.operator.operator_parts import Trouble, embedded_api, settings, until
from tests.functional.operator.webhook_client import put_hot_upgrade
from tests.worlds.admitted_pods import pod, what
from tests.worlds.resource_autoscalers import after_command, horizontal, metric, scaled, trigger
from tests.worlds.world import GOOD, world

CPU = horizontal(metric("cpu", 70))


@dataclass
class Parts:
    server: ApiServer
    cache: PodCache
    observer: ReadingObserver
    changes: list[str] = field(default_factory=list)
    pods: list[PodObservation] = field(default_factory=list)

    async def put(self, whole):
        return await self.server.put(kind_of(f"{whole['kind'].lower()}s"), "default", whole)

    async def put_watched(self, autoscaler) -> None:
        before = len(self.changes)
        await self.put(autoscaler)
        await until(lambda: len(self.changes) > before)

    async def add_pod(self, cpu: str, *, injected: bool = True) -> None:
        name = f"web-{len(self.pods)}"
        plain = pod(resources={"limits": {"cpu": cpu, "memory": "1Gi"}})
        plain["metadata"] = {"name": name, "labels": {LABEL_NAME: "web"}}
        made = await self.put({"kind": "Pod", **(inject(plain, what()) if injected else plain)})
        await until(lambda: self.cache.find("default", name) is not None)
        self.pods.append(PodObservation(name, made["metadata"]["uid"], injected=injected))

    async def misread(self):
        return await self.observer.observe(replace(world(GOOD).seen, pods=tuple(self.pods)))


@asynccontextmanager
async def parts(*autoscalers, trouble=None):
    """With one small Guaranteed pod."""
    async with embedded_api(trouble) as (server, api):
        pods, watched = PodCache(api), ResourceAutoscalers(api)
        sizes = partial(size_of, InjectionReader(cluster := Cluster(api), settings()))
        found = Parts(server, pods, ReadingObserver(cluster, pods, watched, sizes))
        watched.subscribe(found.changes.append)
        for each in autoscalers:
            await found.put(each)
        tasks = [asyncio.create_task(each.run()) for each in (pods, watched)]
        try:
            await until(lambda: len(found.changes) == len(autoscalers))
            await found.add_pod("250m")
            yield found
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)


async def test_later_autoscaler_is_reported_until_it_is_changed_or_deleted():
    async with parts() as found:
        assert await found.misread() == ()
        await found.put_watched(CPU)
        await found.put_watched(scaled(trigger("cpu", 70)))
        first, second = await found.misread()
        assert second.problem.startswith("ScaledObject web ")
        await found.put_watched(after_command(CPU, first.command))
        assert await found.misread() == (second,)
        await found.server.delete(kind_of("scaledobjects"), "default", "web")
        await until(lambda: len(found.changes) == 4)
        assert await found.misread() == ()
        assert set(found.changes) == {"default"}


async def test_costly_start_of_any_pod_counts_for_an_autoscaler():
    async with parts(CPU) as found:
        await found.misread()
        seen = world(GOOD).seen
        assert (await found.observer.observe_overlap(seen)).pods_per_start == 0
        process = ProcessGeneration(number=1, state=ProcessState.SERVING, start_cpu_seconds=9)
        *others, last = seen.pods
        launcher = LauncherStatus(sequence=1, mode=Mode.TRANSPARENT, generations=[process])
        agent = msgspec.structs.replace(last.agent, launcher=launcher)
        seen = replace(seen, pods=(*others, msgspec.structs.replace(last, agent=agent)))
        assert (await found.observer.observe_overlap(seen)).pods_per_start > 1


async def test_new_status_of_an_autoscaler_causes_no_reconcile():
    async with parts(CPU) as found:
        await found.put({**CPU, "status": {"currentReplicas": 2}})
        other = {**horizontal(metric("cpu", 70), name="other")}
        await found.server.put(kind_of("horizontalpodautoscalers"), "later", other)
        await until(lambda: "later" in found.changes)
        assert found.changes == ["default", "later"]


async def test_keda_need_not_be_installed_and_a_pod_is_read_once(caplog):
    trouble = Trouble(absent={"scaledobjects"})
    async with parts(CPU, trouble=trouble) as found:
        assert len(await found.misread()) == 1
        asked = trouble.asked.total() - trouble.asked["scaledobjects"]
        assert len(await found.misread()) == 1
        assert trouble.asked.total() - trouble.asked["scaledobjects"] == asked
    assert "scaledobjects" not in caplog.text


async def test_newest_pod_decides_unless_an_upgrade_has_resized_it():
    async with parts(CPU) as found:
        before = await found.misread()
        await found.add_pod("4")
        newest, larger = found.pods[-1], new_enlargement("web", 0)
        found.pods[-1] = msgspec.structs.replace(newest, enlargement=larger)
        assert await found.misread() == before != ()
        found.pods[-1] = newest
        assert await found.misread() == ()


async def test_operator_that_begins_in_a_release_knows_what_the_autoscaler_reads():
    async with parts(CPU) as found:
        await found.add_pod("250m")
        found.pods[:] = (
            msgspec.structs.replace(p, enlargement=new_enlargement("web", 0)) for p in found.pods
        )
        assert await found.misread() == ()  # no pod can be measured
        reading = await found.observer.observe_overlap(world(GOOD).seen)
        assert reading.request_readers == {"cpu": "HorizontalPodAutoscaler web"}
        found.pods[0] = msgspec.structs.replace(found.pods[0], enlargement=None)
        assert await found.misread() != ()


async def test_finding_outlasts_the_pods_and_an_error():
    trouble = Trouble()
    async with parts(CPU, trouble=trouble) as found:
        before = await found.misread()
        await found.add_pod("4")
        trouble.throttled["pods"] = 1
        assert await found.misread() == before != ()
        found.pods.clear()
        assert await found.misread() == before


async def test_plain_pod_counts_as_the_webhook_would_inject_it():
    async with parts(CPU) as found:
        before = await found.misread()
        found.observer.forget(("default", "web"))  # as after a restart of the operator
        await found.add_pod("250m", injected=False)
        assert await found.misread() == before != ()
        await found.add_pod("4", injected=False)
        assert await found.misread() == ()


async def test_template_counts_before_the_first_pod_gets_a_named_version():
    async with parts(CPU) as found:
        found.pods.clear()
        template = pod(resources={"limits": {"cpu": "250m", "memory": "1Gi"}})
        await found.put(
            {"kind": "Deployment", "metadata": {"name": "web"}, "spec": {"template": template}}
        )
        await put_hot_upgrade(found.server)
        (misread,) = await found.misread()
        assert "70 % as about 39 %" in misread.problem


async def test_preflight_and_the_metric_show_it():
    async with parts(CPU) as found:
        misread = await found.misread()
    w = world(GOOD)
    w.settle()
    w.observe(autoscalers=AutoscalerView(misread=misread))
    plan = w.reconcile()
    assert w.condition("Preflight") == ("True", "Warnings")
    assert w.message("Preflight").endswith(misread[0].command)
    assert hot_upgrade_metrics(w.wanted, plan, w.seen.status).misled_autoscalers == 1
