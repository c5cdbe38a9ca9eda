"""The commands that only read: `status`, `list` and `history`."""

import asyncio

import msgspec
from rich.console import Console
from rich.live import Live
from rich.tree import Tree

from hotupgrade_api import clock
from hotupgrade_api.plain_text import shown
from hotupgrade_api.resource_status import HistoryEntry, HotUpgradeStatus
from hotupgrade_kubectl.client.cluster import Cluster
from hotupgrade_kubectl.objects.snapshot import Snapshot
from hotupgrade_kubectl.output import status_tree, tables
from hotupgrade_kubectl.output.console import show_json, show_line, show_table
from hotupgrade_operator.for_plugin.statuses import records_of, revisions

WATCH_SECONDS = 1.0


async def status(
    cluster: Cluster, console: Console, name: str, processes: bool, as_json: bool
) -> None:
    found = await _snapshot(cluster, name, processes)
    if as_json:
        show_json(console, found)
    else:
        console.print(_tree(found))


async def watch(cluster: Cluster, console: Console, name: str, processes: bool) -> None:
    """Until it is interrupted. Without a terminal, prints the whole status after each change."""
    before = found = await _snapshot(cluster, name, processes)
    if not console.is_terminal:
        console.print(_tree(found))
        while True:
            await asyncio.sleep(WATCH_SECONDS)
            found = await _snapshot(cluster, name, processes)
            if found != before:
                before = found
                console.print(_tree(found))
    with Live(console=console, auto_refresh=False) as live:
        while True:
            live.update(fitting(found, console), refresh=True)
            await asyncio.sleep(WATCH_SECONDS)
            found = await _snapshot(cluster, name, processes)


async def list_all(cluster: Cluster, console: Console, everywhere: bool, as_json: bool) -> None:
    found = await cluster.hot_upgrades(everywhere)
    if as_json:
        show_json(console, found)
    elif found:
        show_table(console, tables.listing(shown(found), everywhere, clock.now()))
        for each in found:
            if each.problem:
                show_line(console, f"{each.metadata.namespace}/{each.name}: {each.problem}")
    else:
        console.print("no HotUpgrade found")


async def history(cluster: Cluster, console: Console, name: str, as_json: bool) -> None:
    found = await cluster.hot_upgrade(name)
    if as_json:
        show_json(console, _history_json(found.status))
    elif records_of(found.status):
        show_table(console, tables.history(shown(found), clock.now()))
    else:
        console.print("no upgrade yet: the pods run their image's program")


def _history_json(status: HotUpgradeStatus) -> object:
    """Each upgrade also has the keys of status.history, which earlier releases printed."""
    if not status.upgrades:
        return status.history
    entries = []
    for record in status.upgrades:
        known = revisions.entry(status, record.revision) or HistoryEntry(revision=record.revision)
        time = record.ended_at or record.started_at
        old = HistoryEntry(revision="", time=time, artifact=known.artifact, base=known.base)
        entries.append(msgspec.to_builtins(old) | msgspec.to_builtins(record))
    return entries


async def _snapshot(cluster: Cluster, name: str, processes: bool) -> Snapshot:
    """processes: whether to read the metrics of each pod's agent."""
    found = await cluster.snapshot(name)
    if not processes:
        return found
    by_pod = await cluster.processes(status_tree.shown_pods(found))
    return msgspec.structs.replace(found, processes=by_pod)


def fitting(found: Snapshot, console: Console) -> Tree:
    """The tree with as many pods as the terminal has room for: a part of it cannot be scrolled."""
    tree = _tree(found)
    excess = len(console.render_lines(tree)) - console.height
    if excess <= 0:
        return tree
    pods = len(status_tree.shown_pods(found))
    return _tree(found, max(1, pods - excess - 1))  # one line says how many there are more


def _tree(found: Snapshot, most_pods: int = status_tree.MOST_PODS) -> Tree:
    return status_tree.render(shown(found), clock.now(), most_pods)
