"""Pure: checks an object with the CEL rules of its CRD, as the API server does on creation.

Rules with `oldSelf` apply only to updates:
https://kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions/#transition-rules
"""

from collections.abc import Iterator
from typing import Any

from hotupgrade_kubectl.lint.finding import Path
from hotupgrade_operator.for_plugin.features import cel

Schema = dict[str, Any]


def broken(value: Any, schema: Schema, path: Path = ()) -> Iterator[tuple[Path, str]]:
    """Path and message of each broken rule. value: matches the schema's structure."""
    for rule in schema.get("x-kubernetes-validations", []):
        if "oldSelf" in rule["rule"]:
            continue
        if not cel.compile(rule["rule"], {"self": cel.Kind.ANY}).evaluate({"self": value}):
            yield path, rule["message"]
    if isinstance(value, dict):
        for name, part in value.items():
            inner = schema.get("properties", {}).get(name) or schema.get("additionalProperties")
            if inner:
                yield from broken(part, inner, (*path, name))
    elif isinstance(value, list):
        for index, part in enumerate(value):
            yield from broken(part, schema.get("items", {}), (*path, index))
