"""Pods that injection leaves alone, with a word on what would be right."""

import dataclasses
from typing import Any

import pytest

from hotupgrade_operator.admission.injection.eligibility import NotInjected
from hotupgrade_operator.admission.injection.inject import inject, inject_again
from tests.worlds.admitted_pods import Pod, pod, what

WINDOWS = {"nodeSelector": {"kubernetes.io/os": "windows"}}
MADE_BY = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "worker-1", "controller": True}


def changed(**spec: Any) -> Pod:
    before = pod()
    before["spec"] |= spec
    return before


@pytest.mark.parametrize(
    ("before", "why"),
    [
        (changed(hostNetwork=True), "hostNetwork"),
        (changed(os={"name": "windows"}), "os is windows"),
        (changed(**WINDOWS), "os is windows"),
        (changed(restartPolicy="Never"), "restartPolicy of the pod is Never"),
        (changed(restartPolicy="OnFailure"), "is for pods that serve"),
        (pod(restartPolicy="OnFailure"), "restartPolicy of container web is OnFailure"),
        (pod(ports=[{"containerPort": 9440}]), "container web has port 9440"),
        (pod(ports=[{"containerPort": 1}, {"containerPort": 9441}]), r"another agent\.port"),
        (changed(initContainers=[{"name": "a", "ports": [{"containerPort": 9440}]}]), "has port"),
    ],
)
def test_pod_that_cannot_take_part_is_refused_with_the_reason(before: Pod, why: str) -> None:
    with pytest.raises(NotInjected, match=why):
        inject(before, what())


def test_pod_of_another_workload_is_refused_with_the_reason() -> None:
    before = pod()
    before["metadata"]["ownerReferences"] = [MADE_BY]
    with pytest.raises(
        NotInjected, match=r"ReplicaSet worker-1 created this pod, .* Deployment web"
    ):
        inject(before, what())


def test_port_is_free_where_the_agent_has_another_or_the_app_means_datagrams() -> None:
    other = dataclasses.replace(what(), agent_port=9500)
    inject(pod(ports=[{"containerPort": 9440}]), other)
    inject(pod(ports=[{"containerPort": 9440, "protocol": "UDP"}]), what())


def test_container_that_another_webhook_added_may_take_the_agents_port() -> None:
    once = inject(pod(), what())
    once["spec"]["containers"].append({"name": "proxy", "ports": [{"containerPort": 9441}]})
    with pytest.raises(NotInjected, match="container proxy has port 9441"):
        inject_again(once)


def test_container_that_is_meant_must_be_named_where_there_are_several() -> None:
    two = pod()
    two["spec"]["containers"].append({"name": "log", "image": "log:1"})
    with pytest.raises(NotInjected, match="one of web, log"):
        inject(two, what())
    with pytest.raises(NotInjected, match=r"spec\.container is nope"):
        inject(pod(), what(container="nope"))
