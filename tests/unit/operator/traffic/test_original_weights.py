"""The annotation with a route's original weights."""

import pytest

from hotupgrade_operator.kube.json_patch import Metadata
from hotupgrade_operator.traffic.gateway_types import OriginalWeights
from hotupgrade_operator.traffic.original_weights import ANNOTATION, read


@pytest.mark.parametrize(
    "text", ["", "no JSON", "[]", '{"web": 1}', "[" * 9_000, '{"web":' * 9_000]
)
def test_invalid_annotation_is_ignored(text: str) -> None:
    assert read(Metadata(annotations={ANNOTATION: text}), OriginalWeights) == {}
