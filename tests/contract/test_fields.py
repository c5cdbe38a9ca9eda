"""release/delivery/checks/fields.py has a verdict for every field that Kubernetes knows."""

import json
import re
from importlib.resources import files
from pathlib import Path

import pytest

from hotupgrade_operator.objects.kube.field_names import TYPES
from hotupgrade_operator.release.delivery.checks.fields import FIELDS, Checked, NotApplicable
from hotupgrade_operator.release.delivery.checks.table import CHECKS, POD_CHECKS, STOP_FIRST_CHECKS

TESTS = Path(__file__).parents[1]
SCHEMAS = Path(str(files("kubernetes_validate"))) / "kubernetes-json-schema"
KINDS = {*TYPES.values(), *(name.partition(".")[0] for name in TYPES)}


@pytest.fixture(scope="module")
def schema():
    """The fields of the newest version, so that an update of the schemas asks for a review."""
    newest = max(SCHEMAS.glob("v1.*-local"), key=lambda folder: int(folder.name.split(".")[1]))
    types = json.loads((newest / "_definitions.json").read_text())["$defs"]
    return {
        f"{kind}.{name}": field
        for kind in KINDS
        for group in ("apps", "core")
        for name, field in types.get(f"io.k8s.api.{group}.v1.{kind}", {})
        .get("properties", {})
        .items()
    }


def test_table_has_exactly_the_fields_of_kubernetes(schema):
    assert {name for name in FIELDS if not name.startswith("ImageConfig.")} == set(schema)


def test_nested_fields_have_the_types_of_kubernetes(schema):
    for name, kind in TYPES.items():
        assert schema[name].get("items", schema[name])["$ref"].endswith(f".v1.{kind}")


def test_every_obstacle_names_a_check():
    of_pods = {cause for rows in POD_CHECKS.values() for _, cause, _ in rows}
    named = {each.cause for each in FIELDS.values() if isinstance(each, Checked)}
    assert named <= {each.id for each in STOP_FIRST_CHECKS + CHECKS} | of_pods


def test_every_named_test_exists():
    known = {""}
    for path in TESTS.rglob("test_*.py"):
        known |= {str(path.relative_to(TESTS)), *re.findall(r"def (test_\w+)", path.read_text())}
    assert {
        each.test for each in FIELDS.values() if not isinstance(each, NotApplicable)
    } - known == set()
