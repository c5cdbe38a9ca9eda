"""The agent's resources in a namespace with LimitRanges: the API server takes the pod."""

from typing import Any

import pytest

from hotupgrade_operator.admission.injection.container_resources import (
    LimitRangeTooLow,
    allocate,
    pod_resources,
)
from hotupgrade_operator.objects.kube.limit_range import (
    Range,
    fit_resources,
    read_limit_ranges,
    sum_of_containers,
)
from hotupgrade_operator.runtime.agent_resources import DEFAULT
from tests.worlds.admitted_pods import pod

STORE = 2 << 30


def of(kind: str = "Container", **amounts: dict[str, str | float]) -> Range:
    return Range(type=kind, **amounts)


@pytest.mark.parametrize(
    ("ranges", "expected"),
    [
        ([], {"requests": {"cpu": "20m"}, "limits": {"cpu": "200m"}}),
        ([of(max={"cpu": "2"})], {"requests": {"cpu": "20m"}, "limits": {"cpu": "200m"}}),
        ([of(max={"cpu": "100m"})], {"requests": {"cpu": "20m"}, "limits": {"cpu": "100m"}}),
        ([of(min={"cpu": "50m"})], {"requests": {"cpu": "50m"}, "limits": {"cpu": "200m"}}),
        ([of(min={"cpu": "0.5"})], {"requests": {"cpu": "0.5"}, "limits": {"cpu": "0.5"}}),
        (
            [of(max_limit_request_ratio={"cpu": "4"})],
            {"requests": {"cpu": "50m"}, "limits": {"cpu": "200m"}},
        ),
        (
            [of("Pod", max={"cpu": "1100m"})],
            {"requests": {"cpu": "20m"}, "limits": {"cpu": "100m"}},
        ),
        (
            [of("PersistentVolumeClaim", max={"cpu": "1m"}), of(max={"memory": "1"})],
            {"requests": {"cpu": "20m"}, "limits": {"cpu": "200m"}},
        ),
    ],
)
def test_resources_fit_every_range(ranges: list[Range], expected: dict[str, Any]) -> None:
    wanted = {"requests": {"cpu": "20m"}, "limits": {"cpu": "200m"}}
    spec = pod(resources={"limits": {"cpu": "1"}})["spec"]
    assert fit_resources(wanted, spec, ranges) == expected


def test_store_is_as_large_as_the_range_leaves_it() -> None:
    """The app has its limit from the range's default."""
    spec = pod(resources={"limits": {"ephemeral-storage": "1Gi"}})["spec"]
    found = allocate(spec, DEFAULT, STORE, [of(max={"ephemeral-storage": "2Gi"})])
    assert found.resources["limits"]["ephemeral-storage"] == "2Gi"
    assert found.store_limit_bytes == (2 << 30) - (64 << 20)


def test_init_container_that_has_ended_takes_nothing_of_the_pods_maximum() -> None:
    """But a sidecar does."""
    half = {"resources": {"limits": {"memory": "512Mi"}}}
    spec = pod(**half)["spec"]
    spec["initContainers"] = [{"name": "migrate", **half}]
    ranges = [of("Pod", max={"memory": "1Gi"})]
    assert allocate(spec, DEFAULT, STORE, ranges).resources["limits"]["memory"] == "96Mi"
    spec["initContainers"] = [{"name": "proxy", "restartPolicy": "Always", **half}]
    with pytest.raises(LimitRangeTooLow):
        allocate(spec, DEFAULT, STORE, ranges)


@pytest.mark.parametrize(
    ("order", "expected"),
    [("proxy migrate", 10), ("migrate proxy", 8), ("proxy migrate proxy", 10), ("proxy copy", 6)],
)
def test_init_container_runs_only_beside_the_sidecars_before_it(order: str, expected: int) -> None:
    init = {
        "proxy": {"restartPolicy": "Always", "resources": {"limits": {"cpu": "2"}}},
        "migrate": {"resources": {"limits": {"cpu": "8"}}},
        "copy": {"resources": {"limits": {"cpu": "1"}}},
    }
    spec = pod(resources={"limits": {"cpu": "4"}})["spec"]
    spec["initContainers"] = [init[name] for name in order.split()]
    assert sum_of_containers(spec, "requests", "cpu") == expected


def test_resources_of_the_whole_pod_are_raised_as_far_as_the_range_allows() -> None:
    spec = {**pod()["spec"], "resources": {"limits": {"memory": "1000Mi", "cpu": "1"}}}
    raised = pod_resources(spec, DEFAULT, [of("Pod", max={"memory": "1Gi"})])
    amounts = {"memory": "1Gi", "cpu": "1020m"}
    assert raised == {"requests": amounts, "limits": amounts}


def test_store_is_as_large_as_configured_where_no_range_bounds_it() -> None:
    spec = pod(resources={"limits": {"ephemeral-storage": "1Gi"}})["spec"]
    assert allocate(spec, DEFAULT, STORE, []).store_limit_bytes == STORE


@pytest.mark.parametrize(
    ("resource", "most"), [("memory", "32Mi"), ("ephemeral-storage", "100Mi"), ("cpu", "5m")]
)
def test_range_that_leaves_too_little_is_named(resource: str, most: str) -> None:
    spec = pod(resources={"limits": {resource: most}})["spec"]
    with pytest.raises(LimitRangeTooLow, match=f"{most} of {resource}; it must allow"):
        allocate(spec, DEFAULT, STORE, [of(max={resource: most})])


def test_limit_ranges_are_read_from_the_api() -> None:
    raw = b"""{"kind": "LimitRangeList", "items": [{"metadata": {"name": "a"}, "spec": {"limits": [
        {"type": "Container", "default": {"cpu": "1"}, "max": {"cpu": 2},
         "maxLimitRequestRatio": {"memory": "3"}}]}}]}"""
    ratio = {"memory": "3"}
    expected = of(max={"cpu": 2}, max_limit_request_ratio=ratio, default={"cpu": "1"})
    assert read_limit_ranges(raw) == (expected,)
