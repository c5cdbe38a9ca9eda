"""Which HotUpgrades share what an inspection has found."""

import json
from dataclasses import replace

import pytest
from msgspec.structs import replace as changed

from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.controller.observe.inspection_observer import ImageInspector
from hotupgrade_operator.objects.records.inspection import ANNOTATION_IMAGE, LABEL, SIGNAL, Question
from hotupgrade_operator.runtime.settings import Settings
from tests.functional.operator.operator_parts import embedded_api
from tests.worlds.image_world import digest, image_world


@pytest.fixture
async def served():
    async with embedded_api() as found:
        yield found


@pytest.mark.parametrize("signal", ["SIGTERM", "SIGQUIT"])
@pytest.mark.parametrize("pinned", [digest(1), ""], ids=["digest", "tag"])
async def test_stop_signal_is_shared_only_within_its_namespace(served, signal, pinned):
    server, api = served
    seen = image_world(None).seen
    seen = replace(seen, status=changed(seen.status, inspecting=True))
    ended = {"terminated": {"message": json.dumps({"words": [], "stopSignal": signal})}}
    notes = {ANNOTATION_IMAGE: "app:1"}
    pod = {
        "metadata": {"name": "inspect", "labels": {LABEL: seen.uid}, "annotations": notes},
        "spec": {"containers": [{"name": SIGNAL, "image": "app:1"}]},
        "status": {"containerStatuses": [{"name": SIGNAL, "imageID": digest(1), "state": ended}]},
    }
    await server.put(kind_of("pods"), seen.namespace, pod)
    inspector = ImageInspector(Cluster(api), PodCache(api), Settings.from_environment({}))
    await inspector.observe(seen)
    asked = Question("app:1", pinned, "app:1", of_command=False)
    assert inspector.known(replace(seen, uid="another"), asked).stop_signal == signal
    assert inspector.known(replace(seen, uid="another", namespace="other"), asked) is None
