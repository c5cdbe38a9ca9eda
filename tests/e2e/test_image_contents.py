"""Some cases of `make images-conformance`: after a release, the pods answer as a new one does."""

import uuid

import pytest

from tests.e2e.namespace import Namespace
from tests.e2e.registry import Registry
from tests.image_corpus import layouts
from tests.image_corpus.cases import CASES, Case
from tests.image_corpus.trial import try_case

QUICK = [
    pytest.param(case, marks=() if "system file" in case.release else pytest.mark.long)
    for case in CASES
    if case.layout is layouts.shell and case.release != "code and assets"
]


@pytest.mark.parametrize("case", QUICK, ids=lambda case: case.release)
def test_release_ends_as_in_a_new_pod(case: Case, operator: Namespace, images: Registry) -> None:
    cluster, name = operator.cluster, f"contents-{uuid.uuid4().hex[:8]}"
    cluster.create_namespace(name, {})
    outcome = try_case(case, Namespace(cluster, name), images)
    cluster.delete_namespace(name)
    assert outcome.problem(case) == ""
    assert outcome.fresh.startswith("code-2")
