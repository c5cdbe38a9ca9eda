"""An upgrade that an earlier release began goes on: its holds, its memory and its folders."""

import json
import shutil

import msgspec
import pytest

from hotupgrade_agent.fetch.recorded_program import recorded_program
from hotupgrade_agent.store import Store
from hotupgrade_demo.object_store import merge
from hotupgrade_operator.kube.enlargement import ANNOTATION, Memory
from hotupgrade_operator.kube.horizontal_pod_autoscaler import HorizontalPodAutoscaler
from hotupgrade_operator.kube.hot_upgrade import HotUpgradeObject
from hotupgrade_operator.kube.pod import Pod
from hotupgrade_operator.kube.scaled_object import ScaledObject
from hotupgrade_operator.kube.workload_reader import read_workload
from tests.contract.test_released import RELEASED, forgotten

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"


@pytest.fixture(
    params=[each for each in RELEASED if (each / "held").exists()], ids=lambda path: path.name
)
def release(request):
    return request.param


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet"])
def test_held_rollout_is_known_with_its_image_and_containers(release, kind):
    folder = release / "held" / kind
    workload = read_workload((folder / f"{kind}.json").read_bytes(), kind)
    assert (workload.held, workload.rolling, workload.unrollable) == (True, False, "")
    stored = msgspec.json.decode((folder / "HotUpgrade.json").read_bytes(), type=HotUpgradeObject)
    image = stored.read_status().image
    assert image.ref == workload.containers[0].image
    pod = msgspec.json.decode((folder / "Pod.json").read_bytes(), type=Pod)
    assert {(each.image, each.problem) for each in pod.image_containers} == {(image.image, "")}


@pytest.mark.parametrize("kind", [HorizontalPodAutoscaler, ScaledObject])
def test_held_autoscaler_gets_back_what_its_user_applied(release, kind):
    held = json.loads((release / f"held/{kind.kind}.json").read_bytes())
    applied = json.loads(held["metadata"]["annotations"][LAST_APPLIED])
    released = merge(held, msgspec.convert(held, kind).release())
    assert forgotten(applied["spec"], released["spec"]) == []
    assert "Disabled" not in json.dumps(released["spec"])
    assert not released["metadata"]["labels"]
    assert list(released["metadata"]["annotations"]) == [LAST_APPLIED]


def test_enlarged_container_is_known_with_its_original_memory(release):
    raw = json.loads((release / "held/EnlargedPod.json").read_bytes())
    found = msgspec.convert(raw, Pod).enlargement
    written = json.loads(raw["metadata"]["annotations"][ANNOTATION])
    assert forgotten(written, msgspec.to_builtins(found)) == []
    assert found.original == Memory("96Mi", "96Mi")
    assert found.enlarged.limits == raw["spec"]["containers"][0]["resources"]["limits"]["memory"]


def test_stored_folder_is_found_intact(release, tmp_path):
    shutil.copytree(release / "store", tmp_path / "store", symlinks=True)
    store = Store(tmp_path / "store", 1 << 30)
    record = store.revision(store.current())
    assert record.program.file.startswith("folders/")
    assert recorded_program(record.artifact, store) == record.program
