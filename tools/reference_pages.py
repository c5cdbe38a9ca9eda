"""`python -m tools.reference_pages` writes docs/reference.md, the tables of docs/rolling-updates.md
and the protocols' pages in api. It also copies the files that the manual quotes."""

import re
from collections.abc import Iterator
from pathlib import Path

from prometheus_client import CollectorRegistry

from hotupgrade_agent.telemetry import metrics as agent_metrics
from hotupgrade_api import documented, metrics_page, reference
from hotupgrade_api.documented import Schema
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.runtime import metrics as operator_metrics
from tools import rolling_causes

ROOT = Path(__file__).resolve().parents[1]
PROTOCOLS = ("agent-protocol.md", "launcher-protocol.md")
# A fenced block after the line <!-- file: PATH --> has the text of that file.
QUOTE = re.compile(r"^(<!-- file: (\S+) -->\n+```\w*\n).*?^```$", re.MULTILINE | re.DOTALL)
GENERATED = re.compile(r"(<!-- written by [^\n]*\n).*(?=<!-- end -->)", re.DOTALL)
HEAD = """\
<!-- written by `make reference` from the types; change those -->

# Fields and metrics

Most HotUpgrades need only the common fields. All paths of fields are below `spec`, and the
[glossary](glossary.md) explains the terms.

`kubectl explain hotupgrade.spec --recursive` also shows types and patterns, and
`kubectl explain hotupgrade.status` every field of the status. The protocols of
[the agent](../api/agent-protocol.md) and [the launcher](../api/launcher-protocol.md) are beside
their code.
"""
COMMON = [
    "workloadRef",
    "container",
    "artifact.source.oci.scope",
    "handoff.overlap",
    "handoff.keptConnections",
    "handoff.rollbackWindowSeconds",
    "handoff.maxWaitSeconds",
    "handoff.goBack",
    "strategy.type",
    "strategy.earlyStart",
    "restartOn",
    "missedInjection",
]
MOST_VALUES = 8  # a longer enum is a list of signals
SHOWN_STATUS = [
    "phase",
    "conditions",
    "delivery",
    "delivery.way",
    "gap",
    "started",
    "stableName",
    "wantedName",
    "pods",
    "updatedPods",
    "weights",
    "currentStepIndex",
    "waitEndsAt",
    "failedPods",
    "connections",
    "preflight",
    "analysis",
    "history",
]


def pages() -> dict[Path, str]:
    protocols = {ROOT / "api" / name: reference.page(name) for name in PROTOCOLS}
    texts = {path: path.read_text() for path in sorted(ROOT.glob("docs/*.md"))}
    quoting = {path: QUOTE.sub(_quote, text) for path, text in texts.items() if QUOTE.search(text)}
    causes = ROOT / "docs/rolling-updates.md"
    return {
        ROOT / "docs/reference.md": _manual_page(),
        causes: GENERATED.sub(lambda found: found[1] + rolling_causes.tables(), texts[causes]),
        **quoting,
        **protocols,
    }


def _quote(found: re.Match[str]) -> str:
    return f"{found[1]}{(ROOT / found[2]).read_text()}```"


def _manual_page() -> str:
    _, types = documented.components([HotUpgradeSpec, HotUpgradeStatus])
    fields = dict(_fields(types["HotUpgradeSpec"], types, "", {}))
    status = dict(_fields(types["HotUpgradeStatus"], types, "", {}))
    sections = {"Common fields": [fields[path] for path in COMMON]}
    sections["Top-level fields"] = [item for path, item in fields.items() if "." not in path]
    for path in (each for each in fields if "." in each):
        sections.setdefault(f"Fields of `{path.partition('.')[0]}`", []).append(fields[path])
    sections |= {
        "Status": [status[name] for name in SHOWN_STATUS],
        "Metrics of the operator": [*_metrics(operator_metrics.REGISTRY)],
        "Metrics of the agent": [*_metrics(agent_metrics.REGISTRY)],
    }
    return HEAD + "".join(f"\n## {title}\n\n{''.join(items)}" for title, items in sections.items())


def _fields(
    schema: Schema, types: dict[str, Schema], parent: str, seen: dict[str, str]
) -> Iterator[tuple[str, str]]:
    """The path and the line of each. seen: the path at which each type was listed first."""
    for name, field in schema["properties"].items():
        kind_name, kind = _type_of(field, types)
        facts = _facts(field, kind, name in schema.get("required", ()))
        if kind_name in seen:
            facts.append(f"as `{seen[kind_name]}`")
        text = field.get("description") or kind.get("description", "")
        yield parent + name, _item(parent + name, facts, " ".join(text.split()))
        if "properties" in kind and kind_name not in seen:
            seen[kind_name] = parent + name
            yield from _fields(kind, types, f"{parent}{name}.", seen)


def _type_of(field: Schema, types: dict[str, Schema]) -> tuple[str, Schema]:
    """The name and schema of a field's type, or of the type of its items."""
    if "$ref" in field:
        name = field["$ref"].rpartition("/")[2]
        return name, types[name]
    inner = [*field.get("anyOf", ()), field.get("items"), field.get("additionalProperties")]
    found = [each for each in inner if isinstance(each, dict) and each.get("type") != "null"]
    return _type_of(found[0], types) if len(found) == 1 else ("", field)


def _facts(field: Schema, kind: Schema, is_required: bool) -> list[str]:
    facts = ["required"] * is_required + ["list"] * (field.get("type") == "array")
    values = [f"`{value}`" for value in kind.get("enum", ()) if value]
    if 0 < len(values) <= MOST_VALUES:
        facts.append(", ".join(values))
    if "maximum" in kind:
        facts.append(f"{kind.get('minimum', kind.get('exclusiveMinimum'))}..{kind['maximum']}")
    default = field.get("default")
    if default not in (None, "", [], {}):
        facts.append(f"default `{str(default).lower() if isinstance(default, bool) else default}`")
    return facts


def _item(name: str, facts: list[str], text: str) -> str:
    head = f"- `{name}` ({'; '.join(facts)})" if facts else f"- `{name}`"
    return f"{head}: {text}\n" if text else f"{head}\n"


def _metrics(registry: CollectorRegistry) -> Iterator[str]:
    rows = re.findall(
        r"^\| `(hotupgrade_\w+)` \| (\w+) \| (.*?) \| (.*) \|$",
        metrics_page.page("", registry),
        re.MULTILINE,
    )
    for name, kind, labels, text in rows:
        series = name + (f"{{{re.sub('[` ]', '', labels)}}}" if labels else "")
        yield _item(series, [kind], text)


if __name__ == "__main__":
    for path, text in pages().items():
        path.write_text(text)
