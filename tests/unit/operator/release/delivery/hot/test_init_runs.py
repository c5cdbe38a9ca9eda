"""Init containers with the app's image: the hold, the table, and the containers of the plan."""

import copy
from dataclasses import dataclass, field, replace

import msgspec
import pytest

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.artifact import OciScope
from hotupgrade_api.image_status import ImageConfig
from hotupgrade_api.init_run import InitVolume, container_name
from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.strategy import EarlyStart, Strategy
from hotupgrade_operator.admission.holds import held_controllers
from hotupgrade_operator.admission.holds.changed_workload import hold
from hotupgrade_operator.admission.injection.inject import inject
from hotupgrade_operator.controller.act.agent_commands import upgrade_command
from hotupgrade_operator.objects.records.hold import HoldState, hold_record
from hotupgrade_operator.objects.records.image_container import ImageContainer
from hotupgrade_operator.objects.records.injection_record import record_of
from hotupgrade_operator.objects.records.replica_set_templates import can_keep_pods
from hotupgrade_operator.objects.workload_reader import read_workload
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.delivery.checks.table import delivery
from hotupgrade_operator.release.model.actions import (
    AddInitContainers,
    ChangeInitImages,
    InspectImage,
    StartUpgrade,
)
from hotupgrade_operator.release.model.delivery import FallbackReason
from hotupgrade_operator.release.model.image_view import ImageView
from tests.worlds.admitted_pods import what
from tests.worlds.examples import facts_of, spec
from tests.worlds.followed_image import FOLLOWS
from tests.worlds.held_workloads import deployment, replica_set
from tests.worlds.image_world import ImageWorld, digest, image_world

FILES = {"name": "files", "mountPath": "/files"}
DATA = {"name": "data", "mountPath": "/data"}
TMP = {"name": "files", "mountPath": "/tmp"}


def release(image, init_image=None, app=None, before=(), after=(), sidecars=(), **init):
    made = deployment(image)
    made["spec"]["strategy"] = {"rollingUpdate": {"maxUnavailable": 1}}
    pod = made["spec"]["template"]["spec"]
    pod["containers"][0] |= {"command": ["/app/server"], **(app or {})}
    pod["containers"][1:] = sidecars
    migrate = {"name": "migrate", "image": init_image or image, "command": ["/migrate"], **init}
    pod["initContainers"] = [*before, migrate, *after]
    pod["volumes"] = [{"name": "files", "emptyDir": {}}, {"name": "data", "nfs": {}}]
    return made


def read(workload):
    return read_workload(msgspec.json.encode(workload), "Deployment")


def changed(held, to):
    after = copy.deepcopy(held)
    after["spec"]["template"] = to["spec"]["template"]
    return hold(held, after, "web", "web")


def test_a_release_is_held_through_the_next_one_and_an_undo():
    first = held = release("app:1")
    active = replica_set("a", "app:1", 3)
    active["spec"]["template"]["spec"] = first["spec"]["template"]["spec"]
    for image in ("app:2", "app:3", "app:1"):
        held = changed(held, release(image))
        record, template = hold_record(held), held["spec"]["template"]
        assert (record.init_containers, record.is_edited(template)) == (["migrate"], False)
        assert can_keep_pods(held, [active], "web")
        new = held_controllers.new_pod(template, held, record)
        assert new["spec"] == first["spec"]["template"]["spec"]


@pytest.mark.parametrize(("init_image", "is_kept"), [("app:2", True), ("tools:2", False)])
def test_pods_are_kept_if_a_release_overtakes_the_end_of_a_hold(init_image, is_kept):
    """Their ReplicaSet has already got the template of the overtaken release."""
    held = changed(changed(release("app:1"), release("app:2")), release("app:3"))
    active = replica_set("a", "app:2", 3)
    active["spec"]["template"]["spec"] = release("app:2", init_image)["spec"]["template"]["spec"]
    assert can_keep_pods(held, [active], "web") == is_kept


def test_one_that_keeps_its_image_does_not_run_again():
    held = changed(release("app:1"), release("app:2", "app:1"))
    assert hold_record(held).init_containers == []
    assert facts_of(spec(FOLLOWS), read(held)).reruns.names == []


@pytest.mark.parametrize(
    "steps",
    [
        [release("app:1"), release("app:2", "app:3")],
        [release("app:1", "other:1"), release("app:2")],
        [release("app:1"), release("app:2", args=["--more"])],
        [release("app:1"), release("app:2"), release("app:3", "app:2")],
        [release("app:1"), release("app:2"), release("app:3", "app:1")],
        [release("app:1", restartPolicy="Always"), release("app:2", restartPolicy="Always")],
    ],
)
def test_any_other_change_of_an_init_container_is_not_held(steps):
    held = steps[0]
    for each in steps[1:]:
        held = changed(held, each)
    assert hold_record(held) is None


def other(*mounts, **more):
    return [{"name": "other", "image": "other:1", "volumeMounts": list(mounts), **more}]


def mounts(*found):
    return {"volumeMounts": list(found)}


def limit(memory):
    return {"resources": {"limits": {"memory": memory}}}


OWN_LIMIT = [{"name": "A", "valueFrom": {"resourceFieldRef": {"resource": "limits.memory"}}}]
FILE_KEY = {"volumeName": "files", "path": "app.env", "key": "A"}
FROM_FILE = {"env": [{"name": "A", "valueFrom": {"fileKeyRef": FILE_KEY}}]}
WAYS = {
    "a migration": ({}, "overlaps"),
    "scratch space": ({"app": mounts(TMP), **mounts(TMP)}, "overlaps"),
    "it only reads": (
        {"app": mounts(FILES), **mounts(FILES | {"readOnly": True})},
        "overlaps",
    ),
    "another one follows": ({"after": other()}, "overlaps"),
    "a lower limit": ({"app": limit("1Gi"), **limit("100Mi")}, "overlaps"),
    "the app's files": ({"app": mounts(FILES | {"subPath": "a"}), **mounts(FILES)}, "stops"),
    "use scope Image": ({"app": mounts(DATA), **mounts(DATA)}, "rolls"),
    "its image's command": ({"command": []}, "overlaps"),
    "[name=migrate].restartPolicy": ({"restartPolicy": "Always"}, "rolls"),
    "never repeated": ({"restartPolicy": "Never", "app": mounts(FILES), **mounts(FILES)}, "stops"),
    "fileKeyRef": ({"app": FROM_FILE, **mounts(FILES)}, "rolls"),
    "[name=files].subPath is": (mounts(FILES | {"subPath": "a"}), "rolls"),
    "limits[example.com/gpu]": ({"resources": {"limits": {"example.com/gpu": 1}}}, "rolls"),
    "limits[memory]": ({"app": limit("1Gi"), **limit("1Gi")}, "rolls"),
    "resourceFieldRef.containerName": ({"env": OWN_LIMIT}, "rolls"),
    "[name=data] is shared with": ({"after": other(DATA), **mounts(DATA)}, "rolls"),
    "[name=files] is shared with": ({"before": other(FILES), **mounts(FILES)}, "rolls"),
    "container other": ({"sidecars": other(FILES), **mounts(FILES)}, "rolls"),
    "plain name": ({"app": mounts(FILES | {"subPath": "a/b"}), **mounts(FILES)}, "rolls"),
}


@pytest.mark.parametrize("case", WAYS)
def test_way(case):
    fields, way = WAYS[case]
    found = delivery(facts_of(spec(FOLLOWS, container="web"), read(release("app:1", **fields))))
    rolls = [
        each.message for each in found.obstacles if each.reason is not FallbackReason.NO_OVERLAP
    ]
    assert way == ("rolls" if rolls else "overlaps" if found.may_overlap else "stops")
    assert not rolls or case in rolls[0]


def test_only_a_new_followed_image_needs_the_charts_permission():
    facts = facts_of(spec(FOLLOWS), read(release("app:1")), whole=False)
    assert "images.whole" in delivery(facts).why_not_hot
    assert not delivery(facts_of(spec(None), facts.workload, whole=False)).obstacles
    assert not delivery(
        Facts.of_admission(
            facts.spec, facts.workload, frozenset({"Container.env"}), can_change_images=False
        )
    ).obstacles


def test_an_image_of_another_repository_rolls_before_any_pod_stops():
    def why_not_hot(*images):
        held = release("app:1")
        for image in images:
            held = changed(held, release(image))
        return delivery(facts_of(spec(FOLLOWS), read(held))).why_not_hot

    assert "[name=migrate].image is not of the repository app" in why_not_hot("other:1")
    assert not why_not_hot("app:2")
    assert not why_not_hot("other:1", "app:1")


def test_the_first_one_that_fills_a_volume_empties_it():
    app = mounts(FILES | {"subPath": "b"}, TMP | {"subPath": "a"})
    second = other(FILES, DATA, image="app:1")
    workload = read(release("app:1", app=app, after=second, **mounts(FILES)))
    first, last = facts_of(spec(FOLLOWS), workload).reruns.runs()
    volume = InitVolume(path="/files", sub_paths=["a", "b"])
    assert (first.volumes, first.changes_data) == (
        [msgspec.structs.replace(volume, empty=True)],
        False,
    )
    assert (last.volumes, last.changes_data) == ([volume], True)


@pytest.mark.parametrize(("app", "needed"), [(limit("1Gi"), 1 << 20), ({}, 0)])
def test_a_pod_records_the_memory_that_they_need_of_its_limit(app, needed):
    pod = release("app:1", app=app, **limit("1Mi"))["spec"]["template"]
    assert record_of(inject(pod, what())).init_containers == {"migrate": needed}


@dataclass
class InitWorld(ImageWorld):
    """The agents wait for their init containers until `end`."""

    given: list[tuple[str, object]] = field(default_factory=list)  # the pod, and InitRuns
    copies: list[tuple[str, str]] = field(default_factory=list)  # the pod, and the image
    commands_of_images: set[tuple[str, ...]] = field(default_factory=set)  # that the copies got

    def command(self, action):
        if isinstance(action, InspectImage):
            return
        pod = self.find(action.pod.name)
        if isinstance(action, AddInitContainers):
            self.copies += [(pod.name, each.image) for each in action.copies]
            self.commands_of_images |= {each.command for each in action.copies}
            added = (*pod.image_containers, *(ImageContainer(c.name) for c in action.copies))
            self.put(msgspec.structs.replace(pod, image_containers=added))
        elif isinstance(action, ChangeInitImages):
            self.put(msgspec.structs.replace(pod, init_images=tuple(action.images.items())))
        else:
            runs = isinstance(action, StartUpgrade) and upgrade_command(action, self.wanted).init
            super().command(action)
            if isinstance(action, StartUpgrade):
                self.given.append((pod.name, runs))
            if runs:
                self.progress(pod, awaits_init=[container_name(action.id, "migrate")])

    def run_containers(self):
        if not any(pod.progress and pod.progress.awaits_init for pod in self.seen.pods):
            super().run_containers()

    def _run(self, container, pod):
        return container if "-init-" in container.name else super()._run(container, pod)

    def end(self, failure=""):
        for pod in self.seen.pods:
            if not (pod.progress and pod.progress.awaits_init):
                continue
            if failure:
                self.fail(pod, FailureReason.START_FAILED, failure)
            else:
                self.fetched(pod)
        self.settle(8)

    def images(self):
        return {dict(pod.init_images)["migrate"] for pod in self.seen.pods}


def released(inspects=False, **fields):
    """Three pods, and a held release."""
    w = InitWorld(image_world(FOLLOWS, strategy=Strategy(early_start=EarlyStart())).seen)
    record = InjectionRecord(init_containers={"migrate": 0})
    for pod in w.seen.pods:
        w.put(msgspec.structs.replace(pod, record=record, init_images=(("migrate", "app:1"),)))
    w.change_workload(spec=read(release("app:1", **fields)).spec)
    w.settle(5)
    held = read(changed(release("app:1", **fields), release("app:2", **fields)))
    w.change_workload(hold=held.hold, spec=held.spec)
    w.seen = replace(w.seen, stored_images=ImageView(enabled=inspects))
    w.settle(8)
    return w


def test_one_pod_goes_first_and_a_new_sandbox_gets_the_new_image():
    w, image = released(), f"app:2@{digest(4)}"
    assert (w.copies, w.images()) == ([("web-0", image)], {"app:1"})
    w.end()
    assert sorted(w.copies) == [(f"web-{n}", image) for n in range(3)]
    w.end()
    w.settle(60)
    assert (w.releases, w.rolls, w.images()) == ([True], [], {image})


def report(w, **of_new):
    """The nodes answer what the operator asks about images."""
    configs = {
        "app:1": ImageConfig(ref="app:1", entrypoint=["/old"], stop_signal="SIGTERM"),
        "app:2": ImageConfig(ref="app:2", digest=digest(4), stop_signal="SIGTERM", **of_new),
    }
    for _ in range(8):
        asked = w.wanted.images.open
        w.seen = replace(
            w.seen, shared_images=tuple(configs[each.ref] for each in asked if each.of_command)
        )
        w.settle(1)
        view = replace(w.seen.stored_images, configs=tuple(w.seen.status.image_configs))
        w.seen = replace(w.seen, stored_images=view)


@pytest.mark.parametrize(("args", "command"), [([], ("/new", "serve")), (["up"], ("/new",))])
def test_one_without_a_command_gets_that_of_the_new_image(args, command):
    w = released(inspects=True, command=[], args=args)
    assert not w.given, "it waits for the command"
    report(w, entrypoint=["/new"], cmd=["serve"])
    assert (w.commands_of_images, w.rolls) == ({command}, [])


def test_one_without_a_command_rolls_if_no_node_reports_it():
    w = released(inspects=True, command=[])
    report(w, problem="exceeded quota")
    assert (len(w.rolls), w.given) == (1, [])
    assert "quota; set the command of init container migrate" in w.seen.status.image.refused


def test_pods_stop_first_if_it_writes_a_volume_of_the_app():
    assert released().wanted.delivery.may_overlap
    shared = released(app={"volumeMounts": [FILES]}, volumeMounts=[FILES])
    assert not shared.wanted.delivery.may_overlap


def test_a_failure_rejects_the_release_and_no_earlier_migration_runs():
    w = released()
    w.end()
    w.request("promote/1")
    w.settle(5)
    w.end(failure="init container migrate")
    w.settle()
    assert w.seen.workload.hold.state is HoldState.FAILED
    assert "init container migrate" in w.seen.workload.hold.failure
    assert (w.rolls, w.images(), len([runs for _, runs in w.given if runs])) == ([], {"app:1"}, 3)


def test_a_container_that_cannot_start_leads_to_a_rolling_update():
    w = released()
    pod = w.seen.pods[0]
    stuck = ImageContainer(pod.progress.awaits_init[0], problem="no Secret", cannot_start=True)
    w.put(msgspec.structs.replace(pod, image_containers=(*pod.image_containers[:-1], stuck)))
    w.settle(5)
    assert len(w.rolls) == 1
    assert "cannot run an init container again: no Secret" in w.seen.status.image.refused


def test_migration_of_the_apps_data_goes_hot_with_scope_image():
    workload = read(release("app:1", app=mounts(DATA), before=other(DATA), **mounts(DATA)))
    assert delivery(replace(facts_of(spec(FOLLOWS), workload), scope=OciScope.IMAGE)).stops_first
