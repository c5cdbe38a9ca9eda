"""The command `lint`: checks manifests; with --cluster also the preflight checks of a HotUpgrade,
by manifest or by name."""

import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from pathlib import Path

import msgspec
from rich.console import Console
from rich.text import Text

from hotupgrade_api.plain_text import shown
from hotupgrade_api.resource import TEMPLATE_KIND
from hotupgrade_api.resource_status import PreflightFinding
from hotupgrade_kubectl.client.connection import ConnectionOptions, connect
from hotupgrade_kubectl.command_failed import CommandFailed
from hotupgrade_kubectl.lint import choice
from hotupgrade_kubectl.lint.document import Document, Index, documents
from hotupgrade_kubectl.lint.finding import Finding, Severity, as_lines, summary
from hotupgrade_kubectl.lint.linter import hot_upgrades, lint
from hotupgrade_kubectl.lint.loader import decoded
from hotupgrade_kubectl.output import preflight_lines
from hotupgrade_kubectl.output.console import show_json, show_line
from hotupgrade_kubectl.preflight import cluster_lint
from hotupgrade_kubectl.preflight.findings import is_blocked

STDIN = "-"
SUFFIXES = (".yaml", ".yml", ".json")


class CannotLint(CommandFailed):
    """A file cannot be read, or no file contains a HotUpgrade or a workload that lacks one."""

    exit_code = 2


@dataclass(frozen=True)
class Manifests:
    """Every object of the files, and the problems that were found."""

    found: Sequence[Document] = ()
    findings: Sequence[Finding] = ()
    releases: Mapping[str, Sequence[str]] = field(default_factory=dict)  # what they do, by workload

    @property
    def has_errors(self) -> bool:
        return any(each.severity is Severity.ERROR for each in self.findings)


class ClusterReport(msgspec.Struct, frozen=True):
    """The JSON output. preflight: by NAMESPACE/NAME."""

    findings: Sequence[Finding]
    preflight: dict[str, Sequence[PreflightFinding]]


def run_offline(files: Sequence[str], as_json: bool, console: Console) -> int:
    """The exit code: 1 after an error. Raises CannotLint."""
    manifests = _read(files)
    if as_json:
        show_json(console, manifests.findings)
    else:
        _show(manifests, console)
    return 1 if manifests.has_errors else 0


async def run_cluster(
    targets: Sequence[str], options: ConnectionOptions, as_json: bool, console: Console
) -> int:
    """targets: files, and names of HotUpgrades. The exit code: 1 after an error, or if a hot
    upgrade is blocked. Raises CommandFailed."""
    files = [target for target in targets if _is_file(target)]
    names = [target for target in targets if not _is_file(target)]
    manifests = _read(files) if files else Manifests()
    results: list[cluster_lint.Preflight] = []
    api, namespace = await connect(options)
    async with api:
        for name in names:
            results.append(await cluster_lint.by_name(api, namespace, name))
        index = Index(manifests.found)
        for wanted in hot_upgrades(manifests.found):
            one = await cluster_lint.by_manifest(api, namespace, wanted, index)
            results += [one] if one is not None else []
    if as_json:
        by_name = {each.name: each.findings for each in results}
        show_json(console, ClusterReport(manifests.findings, by_name))
    else:
        if files:
            _show(manifests, console)
        for each in results:
            for line in preflight_lines.lines(shown(each.findings)):
                console.print(Text.assemble(f"{each.name}: ", line), soft_wrap=True)
    blocked = any(is_blocked(each.findings) for each in results)
    return 1 if blocked or manifests.has_errors else 0


def _is_file(target: str) -> bool:
    """Otherwise it is the name of a HotUpgrade, which has no slash and no such suffix."""
    return target == STDIN or "/" in target or target.endswith(SUFFIXES) or Path(target).is_file()


def _in_folder(target: str) -> list[str]:
    """The manifests in a folder, as kubectl selects them; or the file itself."""
    if target == STDIN or not Path(target).is_dir():
        return [target]
    found = sorted(Path(target).iterdir())
    return [str(file) for file in found if file.suffix in SUFFIXES]


def read_files(files: Sequence[str]) -> tuple[list[Document], list[Finding]]:
    """The objects, and what is wrong with the texts. Raises CannotLint."""
    found: list[Document] = []
    findings: list[Finding] = []
    for file in chain.from_iterable(map(_in_folder, files)):
        try:
            raw = sys.stdin.buffer.read() if file == STDIN else Path(file).read_bytes()
        except OSError as error:
            raise CannotLint(f"cannot read {file}: {error.strerror}") from error
        more, wrong = documents(file, decoded(raw))
        found += more
        findings += wrong
    return found, findings


def _read(files: Sequence[str]) -> Manifests:
    found, findings = read_files(files)
    findings += lint(found)
    is_wrong = any(each.severity is Severity.ERROR for each in findings)
    releases = {} if is_wrong else choice.for_workloads(found)
    has_template = any(each.kind == TEMPLATE_KIND for each in found)
    if not (hot_upgrades(found) or findings or releases or has_template):
        raise CannotLint(f"cannot lint: there is no HotUpgrade in {', '.join(files)}")
    return Manifests(found, findings, releases)


def _show(manifests: Manifests, console: Console) -> None:
    findings = shown(list(manifests.findings))
    for line in as_lines(findings):
        console.print(line, soft_wrap=True)
    for name, lines in manifests.releases.items():
        for text in (f"{name}:", *(f"    {each}" for each in lines)):
            show_line(console, text)
    console.print(summary(len(hot_upgrades(manifests.found)), findings))
