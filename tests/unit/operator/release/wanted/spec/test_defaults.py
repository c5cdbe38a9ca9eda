"""What a field means if the spec leaves it out."""

import json
from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.artifact import OciScope
from hotupgrade_api.image_status import ImageConfig
from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.resource_status import DefaultsStatus, HotUpgradeStatus
from hotupgrade_api.spec import WrittenSpec
from hotupgrade_api.strategy import EarlyStart
from hotupgrade_operator.objects.kube.timestamps import EPOCH, format_time
from hotupgrade_operator.objects.records.hold import Hold, HoldRecord, HoldState
from hotupgrade_operator.objects.records.image_container import COMPARER, ImageContainer
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.objects.workload_reader import read_workload
from hotupgrade_operator.release.delivery.checks.facts import NO_LISTENER, scope_of
from hotupgrade_operator.release.delivery.checks.table import delivery
from hotupgrade_operator.release.delivery.replace.missed_injection import replaceable_pods
from hotupgrade_operator.release.model.delivery import Way
from hotupgrade_operator.release.model.memory import Memory, accepted_spec
from hotupgrade_operator.release.wanted.spec.defaults import (
    awaits_overlap,
    next_defaults,
    with_defaults,
)
from hotupgrade_operator.release.wanted.spec.spec_in_force import encode_spec
from hotupgrade_operator.release.wanted.validation import spec_problem
from tests.worlds.examples import GOOD, NOW, facts_of, pod
from tests.worlds.world import world

NO_STATUS = HotUpgradeStatus()
FOLLOWS, NAMED = {"source": {"oci": {}}}, msgspec.to_builtins(GOOD)
SIGNAL = {"mode": "Signal", "signal": {"profile": "Nginx"}}


def workload(*, has_data=False, command="/server", **top):
    app = {"name": "web", "image": "app:1", "command": command.split()}
    spec = {"containers": [app]}
    if has_data:
        app["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
        spec["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    whole = {"metadata": {}, "spec": {"template": {"spec": spec}, **top}}
    return replace(read_workload(json.dumps(whole).encode(), "Deployment"), claims={})


WEB, RECREATED = workload(replicas=4), workload(strategy={"type": "Recreate"})
PYTHON = workload(command="python3 server.py", replicas=4)
DATABASE = workload(has_data=True, strategy={"type": "Recreate"})


def written(**fields):
    ref = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    return msgspec.convert({"workloadRef": ref, "artifact": FOLLOWS, **fields}, WrittenSpec)


def completed(of=WEB, status=NO_STATUS, *, whole_images=True, **fields):
    return with_defaults(written(**fields), of, Memory.of(status), whole_images=whole_images)


def test_minimal_spec_is_quick_and_mends_its_pods():
    spec = completed()
    assert spec.strategy.early_start == EarlyStart()
    assert (spec.restart_on, spec.missed_injection) == (["Checksum"], "Replace")
    assert (spec.handoff.rollback_window_seconds, scope_of(spec)) == (60, "Path")
    assert not completed(DATABASE).handoff.shorten_gap
    assert completed(artifact=None).artifact is None
    assert completed(artifact=NAMED).restart_on == []


@pytest.mark.parametrize(
    ("fields", "resizes"),
    [
        ({}, True),
        ({"handoff": {"resources": "Check"}}, False),
        ({"strategy": {"type": "HotOnly"}}, False),
        ({"workloadRef": {"apiVersion": "a.io/v1", "kind": "Deployment", "name": "web"}}, False),
    ],
)
def test_pods_are_resized_by_default_if_the_author_must_have_the_right_to_patch(fields, resizes):
    assert completed(**fields).resizes_by_default == resizes


def test_written_value_wins_also_if_it_was_the_default():
    spec = completed(
        DATABASE,
        artifact={"source": {"oci": {"scope": "Path"}}},
        handoff={"overlap": "Auto", "rollbackWindowSeconds": 60},
        strategy={"earlyStart": {"enabled": False}},
        restartOn=[],
        missedInjection="ReplaceAtInstall",
    )
    assert (spec.strategy.early_start, spec.restart_on, spec.lacks_overlap) == (None, [], False)
    assert (spec.handoff.rollback_window_seconds, scope_of(spec)) == (60, "Path")
    assert spec.missed_injection == "ReplaceAtInstall"


@pytest.mark.parametrize(
    ("early", "is_valid"), [(None, True), ({"enabled": False}, True), ({}, False)]
)
def test_no_default_makes_mode_signal_invalid(early, is_valid):
    spec = completed(handoff=SIGNAL, strategy={"earlyStart": early})
    assert (not spec_problem(spec)) == is_valid


@pytest.mark.parametrize(
    ("spec", "scope", "window"),
    [
        (completed(DATABASE), "Image", 5),
        (completed(RECREATED), "Image", 5),
        (completed(handoff={"overlap": "Never"}), "Image", 60),
        (completed(DATABASE, handoff={"overlap": "Allow"}), "Path", 60),
        (completed(DATABASE, handoff={"goBack": "Always"}), "Image", 60),
        (completed(DATABASE, whole_images=False), "Path", 5),
        (completed(DATABASE, artifact=FOLLOWS | {"replaces": "/server"}), "Path", 5),
        (completed(DATABASE, artifact={"source": {"oci": {"ref": "app:2"}}}), "Path", 5),
        (completed(DATABASE, strategy={"type": "RollingUpdate"}), "Path", 5),
        (completed(Workload(found=False), handoff={"overlap": "Never"}), "Path", 60),
    ],
)
def test_scope_and_window_depend_on_the_workload(spec, scope, window):
    assert (scope_of(spec), spec.handoff.rollback_window_seconds) == (scope, window)
    assert accepted_spec(HotUpgradeStatus(accepted_spec=encode_spec(spec))) == spec


@pytest.mark.parametrize(("without_spec", "scope"), [(False, "Path"), (True, "Image")])
def test_pods_that_were_created_for_scope_path_keep_it(without_spec, scope):
    record = InjectionRecord(without_spec=without_spec)
    pods = [msgspec.structs.replace(pod("web-0"), record=record)]
    status = NO_STATUS
    for present in (pods, []):  # then the only pod is being replaced
        defaults = next_defaults(
            written(), DATABASE, Memory.of(status), present, NOW, whole_images=True
        )
        status = HotUpgradeStatus(observed_generation=1, defaults=defaults)
        assert scope_of(completed(DATABASE, status)) == scope


@pytest.mark.parametrize(
    ("command", "scope"),
    [
        ("python3.13 server.py", "Image"),
        ("tini -g -- /opt/venv/bin/gunicorn shop:app", "Image"),
        ("docker-entrypoint.sh node server.js", "Image"),
        ("sh -c PORT=80 exec npm start", "Image"),
        ("java -cp /app/classes Main", "Image"),
        ("java -Xmx1g -jar /app/shop.jar", "Path"),
        ("/usr/bin/chain node --python", "Path"),
        ("/start.sh", "Path"),
    ],
)
@pytest.mark.parametrize("overlap", ["Auto", "Allow"])
def test_app_that_is_a_folder_gets_the_whole_image(command, scope, overlap):
    handoff = {"overlap": overlap}
    assert scope_of(completed(workload(command=command), handoff=handoff)) == scope
    config = ImageConfig(ref="app:1", entrypoint=[], cmd=command.split())
    status = HotUpgradeStatus(image_configs=[config])
    assert scope_of(completed(workload(command=""), status, handoff=handoff)) == scope


@pytest.mark.parametrize(
    ("artifact", "is_copied"),
    [
        (FOLLOWS, False),
        ({"source": {"oci": {"scope": "Path"}}}, True),
        (FOLLOWS | {"replaces": "/app"}, True),
        (NAMED | {"replaces": "/app", "format": "TarGz"}, True),
    ],
)
def test_folder_is_copied_only_if_the_spec_says_so(artifact, is_copied):
    spec = completed(PYTHON, whole_images=False, artifact=artifact)
    assert (scope_of(spec), spec.lacks_scope) == ("Path", not is_copied)
    warned = [each.message for each in delivery(facts_of(spec, PYTHON)).warnings]
    assert any("images.whole" in each and "scope: Path" in each for each in warned) != is_copied


def compared(message):
    result = ImageContainer(f"{COMPARER}1", finished_at=format_time(NOW), message=message)
    return msgspec.structs.replace(pod("web-0"), image_containers=(result,))


@pytest.mark.parametrize(
    ("of", "present", "scope"),
    [
        (PYTHON, pod("web-0"), "Image"),
        (WEB, compared('{"path": "/app", "replaces": "/app", "kind": "Folder"}'), "Image"),
        (WEB, compared('{"path": "/server", "kind": "File"}'), "Path"),
        (WEB, compared('{"path": "/app", "replaces": "/app", "differences": 1}'), "Path"),
        (WEB, compared('{"path": "/a'), "Path"),
    ],
)
def test_pods_without_a_twin_stay_until_a_release_of_their_folder_replaces_them(of, present, scope):
    status, scopes = NO_STATUS, []
    held = replace(of, hold=Hold(HoldState.NEW, HoldRecord("web", "app:1", "app:0", "")))
    for now in (of, held, held, replace(of, rolling=True)):
        defaults = next_defaults(
            written(), now, Memory.of(status), [present], NOW, whole_images=True
        )
        status = HotUpgradeStatus(observed_generation=1, defaults=defaults)
        scopes.append(scope_of(completed(now, status)))
    assert scopes == ["Path", scope, scope, scope]


def test_scope_stays_while_the_workload_is_unknown():
    status = HotUpgradeStatus(defaults=DefaultsStatus(since=EPOCH, scope=OciScope.IMAGE))
    assert scope_of(completed(Workload(found=False), status)) == "Image"


@pytest.mark.parametrize(
    ("of", "found", "way"),
    [
        (WEB, {}, Way.ROLLING),
        (RECREATED, {}, Way.STOP_FIRST),
        (WEB, {"no_overlap": NO_LISTENER}, Way.STOP_FIRST),
        (WEB, {"identity_sign": "the Kubernetes API"}, Way.STOP_FIRST),
    ],
)
def test_without_overlap_it_stops_first_where_auto_would_and_otherwise_rolls(of, found, way):
    missing, auto = (
        delivery(replace(facts_of(completed(of, artifact=NAMED, handoff=each), of), **found))
        for each in ({}, {"overlap": "Auto"})
    )
    assert (missing.way, missing.lacks_only_overlap) == (way, way is Way.ROLLING)
    assert auto.way is (Way.SIDE_BY_SIDE if way is Way.ROLLING else way)


@pytest.mark.parametrize(
    ("of", "handoff", "asks"),
    [(WEB, {}, True), (WEB, {"overlap": "Auto"}, False), (RECREATED, {}, False)],
)
def test_agents_are_asked_for_a_lock_only_where_that_decides(of, handoff, asks):
    assert awaits_overlap(completed(of, artifact=NAMED, handoff=handoff), of) is asks


@pytest.mark.parametrize(
    ("fields", "replaced"), [({}, ["new"]), ({"missedInjection": "Replace"}, ["old", "new"])]
)
def test_default_replaces_no_pod_that_is_older_than_it(fields, replaced):
    status = HotUpgradeStatus(
        observed_generation=2, defaults=DefaultsStatus(since=format_time(NOW))
    )
    spec = completed(WEB, status, artifact=None, handoff={"overlap": "Auto"}, **fields)
    times = {"old": "2025-12-31T23:59:59Z", "new": "2026-01-01T00:00:01Z"}
    pods = tuple(
        msgspec.structs.replace(pod(name), injected=False, agent=None, created=created)
        for name, created in times.items()
    )
    made = world(None)
    made.seen = replace(made.seen, spec=spec, pods=pods, generation=2)
    assert [each.name for each, _ in replaceable_pods(made.wanted)] == replaced
