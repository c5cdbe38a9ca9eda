"""Pods of one workload share what is equal."""

from hotupgrade_api.json_input import decode
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.objects.pod import Pod


def pod(name: str, version: str = "1", port: int = 80) -> Pod:
    raw = f"""{{"metadata": {{"namespace": "default", "name": "{name}", "uid": "{name}",
        "resourceVersion": "{version}", "labels": {{"hotupgrade.io/name": "web"}}}},
        "spec": {{"containers": [{{"name": "web", "ports": [{{"containerPort": {port}}}]}}]}}}}"""
    return decode(raw.encode(), Pod)


def test_equal_parts_are_kept_once() -> None:
    cache = PodCache(None)
    made = [pod("a"), pod("b"), pod("c", port=81)]
    for each in made:
        cache.update(each)
    a, b, c = cache.pods_of("default", "web")
    assert [a, b, c] == made
    assert a.spec is b.spec
    assert a.metadata.labels is c.metadata.labels
    assert c.spec.containers[0].ports[0].container_port == 81
