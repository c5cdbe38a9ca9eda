"""The console script `hotupgrade-operator`: starts and stops the parts of the operator.

Every replica serves the webhook. The holder of the Lease also reconciles, and its process ends when
it loses the Lease, so that two replicas never act at the same time.
"""

import argparse
import asyncio
import logging
import signal
import sys
from collections.abc import Coroutine
from contextlib import AsyncExitStack, suppress
from datetime import UTC, datetime
from functools import partial
from itertools import count
from random import random
from typing import Any

from kubernetes.aio import client

from hotupgrade_api import program_version
from hotupgrade_api.log_lines import log_to_stderr
from hotupgrade_api.plain_text import plain
from hotupgrade_operator import memory, uninstall
from hotupgrade_operator.admission.webhook import Webhook
from hotupgrade_operator.analysis.prometheus import Prometheus
from hotupgrade_operator.analysis.runner import QueryRunner
from hotupgrade_operator.certs.certificates import Identity
from hotupgrade_operator.certs.client_context import client_context
from hotupgrade_operator.certs.rotation import CertificateRotation, UnusableSecret
from hotupgrade_operator.clients.agents import Agents
from hotupgrade_operator.clients.api_client import load_configuration, retrying_client
from hotupgrade_operator.clients.api_error import ApiError
from hotupgrade_operator.clients.certificate_store import CertificateStore
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.event_recorder import EventRecorder
from hotupgrade_operator.clients.leader_election import Lease
from hotupgrade_operator.clients.pod_cache import PodCache
from hotupgrade_operator.clients.token_review import TokenReviews
from hotupgrade_operator.controller import back_off
from hotupgrade_operator.controller.executor import Executor
from hotupgrade_operator.controller.observer import Observer
from hotupgrade_operator.controller.queue import ReconcileQueue
from hotupgrade_operator.controller.reconciler import Reconciler
from hotupgrade_operator.networkpolicy.controller import NetworkPolicyController
from hotupgrade_operator.precedence import Precedence
from hotupgrade_operator.settings import Settings, SettingsError
from hotupgrade_operator.telemetry import metrics, server
from hotupgrade_operator.thread import run_in_thread
from hotupgrade_operator.traffic.controller import RouteController

log = logging.getLogger("hotupgrade.operator")

# How long a replica that lost the Lease serves admission: until its readiness probe fails, and the
# API server sends it no more pods. After SIGTERM, the chart's preStop hook has waited for that.
UNREADY_SECONDS = 10.0


class CannotStart(Exception):
    """Something that the operator needs is missing."""


class LeaseLost(Exception):
    """Another replica may reconcile from now on."""


async def run(settings: Settings) -> None:
    """Until SIGTERM or SIGINT. Raises CannotStart or LeaseLost."""
    stop = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, stop.set)
    await load_configuration()
    async with AsyncExitStack() as stack:
        admission_api = await stack.enter_async_context(retrying_client())
        lease_api = await stack.enter_async_context(retrying_client())
        certificates = await _load_certificates(admission_api, settings, stop)
        precedence = Precedence()
        if settings.agent_image:
            webhook = Webhook(Cluster(admission_api), settings, precedence)
            certificates.subscribe(webhook.set_identity)
            stack.push_async_callback((await webhook.start()).cleanup)
        readiness = server.Readiness()
        metrics_server = await server.serve(settings.bind_address, settings.metrics_port, readiness)
        stack.push_async_callback(metrics_server.cleanup)
        lease = Lease(lease_api, settings.lease_name, settings.namespace, settings.pod_name)
        try:
            await _run_until_one_ends(
                stop.wait(),
                certificates.run(),
                memory.run(),
                # Pods and the Lease must not wait while a large HotUpgrade is planned.
                lease.lead(
                    partial(run_in_thread, partial(reconcile, certificates, settings, precedence))
                ),
            )
            if not stop.is_set():
                raise LeaseLost(f"lost the Lease {settings.namespace}/{settings.lease_name}")
        except Exception as error:  # whatever it is, first report that this replica is not ready
            log.error("stops reconciling: %s", error)
            readiness.ready = False
            with suppress(TimeoutError):
                await asyncio.wait_for(stop.wait(), UNREADY_SECONDS)
            raise


async def _load_certificates(
    api: client.ApiClient, settings: Settings, stop: asyncio.Event
) -> CertificateRotation:
    """Tries until the API server answers: the kubelet would wait for minutes before it starts a
    process again that has ended several times."""
    certificates = CertificateRotation(
        CertificateStore(api), settings, clock=lambda: datetime.now(UTC)
    )
    for failures in count(1):
        try:
            await certificates.refresh()
            break
        except UnusableSecret as error:
            raise CannotStart(f"cannot start: {error}") from error
        except ApiError as error:
            delay = back_off.delay_seconds(failures, error.retry_after_seconds, random())  # noqa: S311  (no secret)
            log.warning("cannot start yet, trying again in %.1f s: %s", delay, error)
            with suppress(TimeoutError):
                await asyncio.wait_for(stop.wait(), delay)
                raise CannotStart(f"cannot start: {error}") from error
    return certificates


async def reconcile(
    certificates: CertificateRotation, settings: Settings, precedence: Precedence
) -> None:
    """Reconciles every HotUpgrade until cancelled. certificates: of another thread."""
    log.info("holds the Lease: reconciles")
    metrics.LEADER.set(1)
    async with client.ApiClient() as api:
        await _run_until_one_ends(_reconcile(api, certificates, settings), precedence.give_way())


async def _reconcile(
    api: client.ApiClient, certificates: CertificateRotation, settings: Settings
) -> None:
    cluster = Cluster(
        api,
        follows_images=settings.follow_images,
        holds_autoscalers=settings.autoscaling,
        resizes_pods=settings.resize_pods,
    )
    pods = PodCache(api)
    agents = Agents(TokenReviews(api), pods.count)
    queries = QueryRunner(Prometheus(settings.prometheus_allowed))
    routes = RouteController(api, settings)
    network = NetworkPolicyController(api, agents, pods, settings)
    observer = Observer(cluster, agents, pods, certificates, queries, routes)
    executor = Executor(cluster, agents, pods, certificates, routes)
    reconciler = Reconciler(cluster, EventRecorder(api), observer, network, executor, queries)
    queue = ReconcileQueue(reconciler, pods)
    held = (cluster.held_workloads, cluster.autoscalers.held)
    watched = (cluster.workloads, *held)
    pods.subscribe(queue.add_soon)
    cluster.hot_upgrades.subscribe(queue.add, written=queue.add_soon)
    observer.agents.watcher.subscribe(queue.add_soon, failed=queue.add_urgent)
    for source in (queries, observer.agents, *watched):
        source.subscribe(queue.add)
    loop = asyncio.get_running_loop()

    def use(identity: Identity) -> None:
        agents.set_tls_context(client_context(identity))
        queue.add_all()  # the agents get the new CA

    def tell(identity: Identity) -> None:
        with suppress(RuntimeError):  # the loop is closed when the Lease is lost
            loop.call_soon_threadsafe(use, identity)

    certificates.subscribe(tell)
    try:
        await _run_until_one_ends(
            pods.run(),
            cluster.hot_upgrades.run(),
            *(objects.run() for objects in watched),
            observer.agents.run(),
            network.watch(queue.add, queue.add_namespace),
            routes.watch(queue.add, queue.add_namespace),
        )
    finally:
        metrics.LEADER.set(0)
        await queue.stop()
        await executor.close()
        await observer.agents.watcher.close()
        await queries.close()
        agents.close()


async def _run_until_one_ends(*work: Coroutine[Any, Any, Any]) -> None:
    """Cancels the others then. Raises what that one raised."""
    tasks = [asyncio.create_task(part) for part in work]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
    for task in done:
        task.result()


def main() -> None:
    parser = argparse.ArgumentParser(prog="hotupgrade-operator")
    program_version.add_to(parser)
    commands = parser.add_subparsers(dest="command")
    may_uninstall = commands.add_parser(
        "may-uninstall", help="check whether a HotUpgrade still needs the operator"
    )
    may_uninstall.add_argument("hint", nargs="*", help="a line to print if one does")
    arguments = parser.parse_args()
    if arguments.command:
        uninstall.check(arguments.hint)
    else:
        serve()


def serve() -> None:
    log_to_stderr()
    memory.configure()
    try:
        asyncio.run(run(Settings.from_environment()))
    except (SettingsError, CannotStart, LeaseLost) as error:
        sys.exit(plain(f"hotupgrade-operator: {error}"))


if __name__ == "__main__":
    main()
