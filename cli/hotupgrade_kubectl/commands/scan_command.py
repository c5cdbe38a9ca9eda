"""The command `scan`: how a release of each workload would be delivered. It only reads, and needs
no operator."""

from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path

from rich.console import Console

from hotupgrade_api.resource import KIND
from hotupgrade_kubectl.client.api_request import NotFound, Refused
from hotupgrade_kubectl.client.cluster import Cluster
from hotupgrade_kubectl.commands.lint_command import CannotLint, read_files
from hotupgrade_kubectl.lint.document import Document
from hotupgrade_kubectl.lint.finding import Severity
from hotupgrade_kubectl.lint.scan import Note, Scan, Scanned, scan
from hotupgrade_kubectl.output.console import show_json, show_line, show_table
from hotupgrade_kubectl.output.tables import new_table
from hotupgrade_operator.for_plugin import objects
from hotupgrade_operator.for_plugin.features import POLICIES

KINDS = {
    **{kind: objects.resources.workloads(kind) for kind in objects.HOLD_FIELDS},
    "PersistentVolumeClaim": objects.resources.CLAIMS,
    KIND: objects.resources.HOT_UPGRADES,
    "NetworkPolicy": POLICIES,
    "Rollout": objects.Resource("argoproj.io", "v1alpha1", "rollouts"),  # only to count them
}


def of_files(files: Sequence[str]) -> Scan:
    """Raises CannotLint."""
    found, findings = read_files(files)
    for each in (each for each in findings if each.severity is Severity.ERROR):
        raise CannotLint(
            f"cannot scan {each.file}:{each.line}: {each.message}; {each.remedy}".rstrip("; ")
        )
    return scan(found, [*_subfolders(files)])


def _subfolders(files: Sequence[str]) -> Iterator[str]:
    """They are not read, as with kubectl: they often have a chart's templates, or patches."""
    for folder in filter(Path.is_dir, map(Path, files)):
        below = sorted(each for each in folder.glob("[!.]*") if each.is_dir())
        if unread := [each.name for each in below if each not in map(Path, files)]:
            yield f"subfolders of {folder}, unless you name them too: {', '.join(unread)}"


async def of_cluster(cluster: Cluster, everywhere: bool) -> Scan:
    """Raises CommandFailed if the user may list no kind of workload."""
    found: list[Document] = []
    refused: dict[str, Refused] = {}
    for kind, resource in KINDS.items():
        named = {"apiVersion": f"{resource.group}/{resource.version}".lstrip("/"), "kind": kind}
        try:
            items = await cluster.objects(resource, everywhere)
        except NotFound:  # its CRD is not installed
            continue
        except Refused as error:
            refused[kind] = error
            continue
        found += [Document.without_text({**each, **named}) for each in items]
    refused.pop("Rollout", None)  # RBAC also refuses a kind that does not exist
    if refused.keys() >= objects.HOLD_FIELDS.keys():
        raise next(iter(refused.values()))
    return scan(found, [str(error) for error in refused.values()], await cluster.nodes())


def show(console: Console, result: Scan, as_json: bool) -> None:
    if as_json:
        show_json(console, result)
        return
    if not result.workloads:
        show_line(console, "Found no Deployment, StatefulSet or DaemonSet.")
    else:
        _show_workloads(console, result)
    for line in ("Not checked:", *(f"    {each}" for each in result.not_checked)):
        show_line(console, line)


def _show_workloads(console: Console, result: Scan) -> None:
    table = new_table(["NAMESPACE", "WORKLOAD", "ENABLED", "RELEASE", "SCOPE"])
    for each in result.workloads:
        enabled = "yes" if each.enabled else "no"
        table.add_row(each.namespace or "-", _name(each), enabled, each.way, each.scope or "-")
    show_table(console, table)
    for line in _lines(result):
        show_line(console, line)


def _lines(result: Scan) -> Iterator[str]:
    for each in result.workloads:
        kinds = {
            "Obstacle": each.obstacles,
            "Stops first": each.stops_first_because,
            "Warn": each.warnings,
        }
        if any(kinds.values()):
            yield ""
            yield f"{_name(each)} in {each.namespace}:" if each.namespace else f"{_name(each)}:"
        for title, notes in kinds.items():
            for note in notes:
                yield from _note_lines(title, note)
    counts = Counter(each.way for each in result.workloads)
    yield ""
    yield f"Workloads: {', '.join(f'{count} {way}' for way, count in counts.most_common())}."


def _note_lines(title: str, note: Note) -> Iterator[str]:
    yield f"    {title}: {f'{note.field} {note.message}'.strip()}"
    if note.remedy:
        yield f"        Remedy: {note.remedy}"


def _name(workload: Scanned) -> str:
    return f"{workload.kind.lower()}/{workload.name}"
