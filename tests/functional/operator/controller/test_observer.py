"""What is observed of a HotUpgrade: the pods of its workload, whoever else carries its label."""

import asyncio
from datetime import UTC, datetime
from typing import Any

import msgspec

from hotupgrade_api.handoff import Handoff
from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.resource import ANNOTATION_INJECTED
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.clients.agents.answer import TokenReviews
from hotupgrade_operator.clients.agents.client import Agents
from hotupgrade_operator.clients.certs.certificates import client_context
from hotupgrade_operator.clients.certs.rotation import CertificateRotation
from hotupgrade_operator.clients.certs.store import CertificateStore
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.controller.observe.observer import Observer
from hotupgrade_operator.objects.hot_upgrade import HotUpgradeObject
from hotupgrade_operator.release.delivery.hot.image_check import choose_pod
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.wanted.find import find_wanted
from hotupgrade_operator.release.wanted.spec.spec_in_force import encode_spec
from tests.functional.launcher_process import free_port
from tests.functional.operator.operator_parts import embedded_api, new_features, settings, until
from tests.worlds.world import spec

HASH = "5d4f8c7b9d"
RUNNING = {"phase": "Running", "podIP": "127.0.0.1"}
REF = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}


def pod(name: str, kind: str = "", maker: str = "", **spec: Any) -> dict[str, Any]:
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": maker, "controller": True}
    labels = {"hotupgrade.io/name": "web", "pod-template-hash": HASH}
    meta = {"name": name, "labels": labels, "ownerReferences": [owner] if maker else []}
    return {"metadata": meta, "spec": {"containers": [{"name": "web"}], **spec}}


async def observed(
    *made: dict[str, Any],
    status: HotUpgradeStatus | None = None,
    replica_sets: dict[str, Any] | None = None,
    **spec: Any,
) -> Wanted:
    """Of the HotUpgrade `web` of the Deployment `web`, beside these pods. replica_sets: each one's
    owner by its name."""
    chosen = settings()
    async with embedded_api() as (server, api):
        for each in made:
            await server.put(kind_of("pods"), "default", each)
        for name, owner in (replica_sets or {}).items():
            owned = {"metadata": {"name": name, "ownerReferences": [owner]}}
            await server.put(kind_of("replicasets"), "default", owned)
        body = {"metadata": {"name": "web"}, "spec": {"workloadRef": REF, **spec}}
        body["status"] = msgspec.to_builtins(status or HotUpgradeStatus())
        template = {"spec": {"containers": [{"name": "web", "image": "app:1"}]}}
        deployment = {"metadata": {"name": "web"}, "spec": {"template": template}}
        await server.put(kind_of("deployments"), "default", deployment)
        made_now = await server.put(kind_of("hotupgrades"), "default", body)
        resource = msgspec.json.decode(msgspec.json.encode(made_now), type=HotUpgradeObject)
        cluster, pods = Cluster(api), PodCache(api)
        rotation = CertificateRotation(CertificateStore(api), chosen, lambda: datetime.now(UTC))
        await rotation.refresh()
        agents = Agents(TokenReviews(api))
        rotation.subscribe(lambda identity: agents.set_tls_context(client_context(identity)))
        features = new_features(api, agents, pods)
        observer = Observer(cluster, agents, pods, rotation, features)
        watch = asyncio.create_task(pods.run())
        try:
            await until(pods.synced.is_set)
            seen, *_ = await observer.observe(resource)
        finally:
            watch.cancel()
            await asyncio.gather(watch, return_exceptions=True)
            await features.queries.close()
            agents.close()
    return find_wanted(seen, datetime.now(UTC))


async def test_pods_that_others_made_or_that_run_to_their_end_do_not_count() -> None:
    pods = [
        pod("web-1", "ReplicaSet", f"web-{HASH}"),
        pod("worker-1", "ReplicaSet", f"worker-{HASH}"),
        pod("migrate-1", "Job", "migrate", restartPolicy="Never"),
        pod("by-hand"),
        pod("once", restartPolicy="OnFailure"),
    ]
    wanted = await observed(*pods)
    assert [found.name for found in wanted.pods] == ["by-hand", "web-1"]


async def test_pods_of_a_replica_set_that_the_deployment_adopted_count() -> None:
    owner = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "controller": True}
    other = {**owner, "name": "worker"}
    pods = [pod("old-1", "ReplicaSet", "old"), pod("worker-1", "ReplicaSet", "worker")]
    sets = {"old": owner, "worker": other}
    wanted = await observed(*pods, replica_sets=sets)
    assert [found.name for found in wanted.pods] == ["old-1"]
    assert wanted.seen.workload.adopted == {"old"}


async def test_pod_that_is_older_than_its_hot_upgrade_is_known_by_injections_note() -> None:
    alone = pod("alone")
    injected = pod("injected", initContainers=[{"name": "hotupgrade-agent"}])
    for made, record in (
        (alone, InjectionRecord(refused="it has no command", lacks="command", container="web")),
        (injected, InjectionRecord(container="web", handoff=Handoff())),
    ):
        note = msgspec.json.encode(record).decode()
        made["metadata"]["annotations"] = {ANNOTATION_INJECTED: note}
    wanted = await observed(alone, injected)
    assert [found.refused for found in wanted.pods] == ["it has no command", ""]
    wanted = await observed(alone, injected, command=["/srv"], handoff={"stopSignal": "SIGUSR1"})
    one, other = wanted.pods
    assert (one.injected, other.injected) == (False, True)
    assert "a new pod gets a launcher" in one.no_launcher_reason
    assert "stopSignal" in other.outdated_settings


async def test_named_image_can_be_checked_in_a_pod_whose_migration_hangs() -> None:
    """Before that runs, the pod may lack the launcher's file."""
    names = ("hotupgrade-boot", "hotupgrade-agent", "migrate")
    note = msgspec.json.encode(InjectionRecord(container="web", other_containers=["migrate"]))
    pods = [pod(each, initContainers=[{"name": name} for name in names]) for each in names]
    for made in pods:
        made["metadata"]["annotations"] = {ANNOTATION_INJECTED: note.decode()}
        running = {"name": made["metadata"]["name"], "state": {"running": {}}}
        made["status"] = {"phase": "Pending", "initContainerStatuses": [running]}
    wanted = await observed(*pods)
    assert [each.name for each in choose_pod([*wanted.pods], "check")] == ["migrate"]


async def test_pods_are_judged_by_the_last_accepted_spec_while_a_later_one_is_refused() -> None:
    made = pod("web-1", initContainers=[{"name": "hotupgrade-agent"}])
    note = msgspec.json.encode(InjectionRecord(container="web", handoff=Handoff())).decode()
    made["metadata"]["annotations"] = {ANNOTATION_INJECTED: note}
    before = HotUpgradeStatus(accepted_spec=encode_spec(spec(None, container="web")))
    for wrong in ({"container": "wbe"}, {"container": "web", "command": 7}):
        wanted = await observed(made, status=before, **wrong)
        assert wanted.resolution.reason == "InvalidSpec"
        (found,) = wanted.pods
        assert (found.injected, found.no_launcher_reason) == (True, "")


async def test_agent_is_asked_where_its_pod_says_that_it_listens() -> None:
    """The operator's own setting may have changed since the pod was made."""
    port = free_port()
    ports = [{"name": "hotupgrade", "containerPort": port}]
    old = pod("old", initContainers=[{"name": "hotupgrade-agent", "ports": ports}])
    (found,) = (await observed({**old, "status": RUNNING})).pods
    assert f"cannot reach the agent at 127.0.0.1:{port}" in found.agent_error


async def test_pod_shows_what_a_custom_workload_asks_for():
    app = {"name": "web", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data-web-a"}}]
    ref = {"apiVersion": "apps.kruise.io/v1alpha1", "kind": "CloneSet", "name": "web"}
    wanted = await observed(pod("web-a", containers=[app], volumes=volumes), workloadRef=ref)
    delivery = wanted.delivery
    assert delivery.stops_first
    assert "keeps data in /data" in str(delivery.reasons)
