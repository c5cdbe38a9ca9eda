"""Which container of a pod is upgraded."""

import pytest

from hotupgrade_operator.objects.kube.pod_template import app_container


@pytest.mark.parametrize(
    ("names", "wanted", "expected"),
    [
        (["web"], "", "web"),
        (["istio-proxy", "web"], "", "web"),
        (["web", "log"], "", ""),
        (["web", "log"], "log", "log"),
        (["web"], "api", ""),
        ([], "", ""),
    ],
)
def test_app_is_the_named_container_or_the_only_one(
    names: list[str], wanted: str, expected: str
) -> None:
    assert app_container(names, wanted) == expected
