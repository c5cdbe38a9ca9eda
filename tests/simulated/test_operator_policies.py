"""The model refuses what the chart's policies refuse on a real cluster."""

import pytest

from tests.simulation.kubernetes.admission import OPERATOR, Write
from tests.simulation.kubernetes.operator_policies import refusal

UPDATE, DELETE = (Write(OPERATOR, verb, "pods", "shop") for verb in ("UPDATE", "DELETE"))


def pod(image="app:1", copies=()):
    app = {"name": "app", "image": image, "env": [{"name": "HOTUPGRADE_IMAGE", "value": "app:1"}]}
    added = [{"name": "hotupgrade-image-init-1", "image": each} for each in copies]
    agent = {"name": "hotupgrade-agent", "image": "agent"}
    return {"spec": {"containers": [app], "initContainers": [agent], "ephemeralContainers": added}}


def workload(image, **labels):
    template = {"spec": {"containers": [{"name": "app", "image": image}]}}
    return {"kind": "StatefulSet", "metadata": {"labels": labels}, "spec": {"template": template}}


def test_an_init_container_runs_again_only_with_the_pods_repository():
    assert not refusal(UPDATE, pod(), pod(copies=["app:2"]), workload("app:2"))
    assert refusal(UPDATE, pod(), pod(copies=["other:1"]), workload("other:1"))


@pytest.mark.parametrize(
    ("template", "is_allowed"), [("other:1", True), ("other@a", True), ("other@b", False)]
)
def test_the_app_gets_only_an_image_that_the_template_names(template, is_allowed):
    assert (refusal(UPDATE, pod(), pod("other:1@a"), workload(template)) is None) == is_allowed


def test_a_pod_is_deleted_only_in_a_hold():
    assert refusal(DELETE, pod(), None, workload("app:2"))
    assert not refusal(DELETE, pod(), None, workload("app:2", **{"hotupgrade.io/held": "app"}))
