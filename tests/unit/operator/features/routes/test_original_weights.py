"""The annotation with a route's original weights."""

import pytest

from hotupgrade_operator.features.routes.gateway.types import OriginalWeights
from hotupgrade_operator.features.routes.original_weights import ANNOTATION, read
from hotupgrade_operator.objects.kube.json_patch import Metadata


@pytest.mark.parametrize(
    "text", ["", "no JSON", "[]", '{"web": 1}', "[" * 9_000, '{"web":' * 9_000]
)
def test_invalid_annotation_is_ignored(text: str) -> None:
    assert read(Metadata(annotations={ANNOTATION: text}), OriginalWeights) == {}
