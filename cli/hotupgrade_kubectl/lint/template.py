"""Pure: checks the types in a pod template, and makes a pod of it."""

from collections.abc import Callable, Iterator
from functools import cache
from itertools import product
from typing import Any

import jsonschema
import msgspec

from hotupgrade_api.json_input import decode
from hotupgrade_api.structural_schema import structural
from hotupgrade_kubectl.lint import structure
from hotupgrade_kubectl.lint.finding import Path
from hotupgrade_kubectl.lint.structure import Wrong
from hotupgrade_operator.objects.kube.pod_template import Template, VolumeSource
from hotupgrade_operator.objects.kube.quantity import parse_quantity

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


def without_nulls(value: Any) -> Any:
    """Removes fields without a value, as the API server does."""
    if isinstance(value, dict):
        return {name: without_nulls(part) for name, part in value.items() if part is not None}
    return [without_nulls(part) for part in value] if isinstance(value, list) else value


def pod_of(template: Template) -> Object:
    """A pod of this template, with only the fields whose types were checked."""
    pod: Object = without_nulls(decode(msgspec.json.encode(template), Object))
    pod["spec"]["containers"] = [{"image": "", **each} for each in pod["spec"]["containers"]]
    return {"metadata": {}, **pod}
