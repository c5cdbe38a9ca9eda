"""Pure: checks the types in a pod template, and makes a pod of it."""

from collections.abc import Callable, Iterator
from functools import cache
from itertools import product
from typing import Any

import jsonschema
import msgspec

from hotupgrade_api.structural_schema import structural
from hotupgrade_kubectl.lint import structure
from hotupgrade_kubectl.lint.finding import Path
from hotupgrade_kubectl.lint.structure import Wrong
from hotupgrade_operator.for_plugin.objects import Template, VolumeSource, parse_quantity

Object = dict[str, Any]


@cache
def _validator() -> jsonschema.Draft4Validator:
    schemas, definitions = msgspec.json.schema_components([Template, VolumeSource])
    template, source = (structural(each, definitions, {}) for each in schemas)
    volume = template["properties"]["spec"]["properties"]["volumes"]["items"]
    volume |= {"properties": {"name": {"type": "string"}}, "required": ["name"]}
    volume["additionalProperties"] = source  # each kind of volume has a key of its own
    return jsonschema.Draft4Validator(template)


def wrong(template: Object, written: Callable[[Path], str]) -> list[Wrong]:
    """Fields with a wrong type. written: a value of the template, as in the file."""
    return structure.wrong(template, _validator(), written) or list(_quantities(template["spec"]))


def _quantities(spec: Object) -> Iterator[Wrong]:
    """Those that cannot be read. The schema has no type for them."""
    owners: dict[Path, Object] = {("spec",): spec}
    for field in ("containers", "initContainers"):
        owners |= {("spec", field, at): each for at, each in enumerate(spec.get(field, []))}
    for (path, owner), kind in product(owners.items(), ("limits", "requests")):
        for name, value in owner.get("resources", {}).get(kind, {}).items():
            try:
                parse_quantity(value)
            except ValueError as error:
                yield (*path, "resources", kind, name), str(error), ""
