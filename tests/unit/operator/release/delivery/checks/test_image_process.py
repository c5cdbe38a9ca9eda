"""Each image runs its own command, and its process gets its stop signal."""

import json
from dataclasses import dataclass, field, replace
from datetime import timedelta

import msgspec
import pytest
from msgspec.structs import replace as changed

from hotupgrade_api.artifact import Artifact, OciSource, Source
from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.handoff import Handoff, Overlap
from hotupgrade_api.image_status import ImageConfig, ResolvedImage
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.strategy import Strategy, StrategyType
from hotupgrade_operator.admission.injection.app_command import CommandUnknown
from hotupgrade_operator.admission.injection.inject import inject, without_injection
from hotupgrade_operator.admission.injection.inputs import Injection
from hotupgrade_operator.controller.act.agent_commands import upgrade_command
from hotupgrade_operator.objects.hot_upgrade import HotUpgradeObject
from hotupgrade_operator.objects.kube.pod_template import Container, Lifecycle
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.objects.records.inspection import InspectionPod, outcome
from hotupgrade_operator.objects.workload_reader import read_spec
from hotupgrade_operator.release.delivery.checks.image_process import inspection_requests
from hotupgrade_operator.release.delivery.hot.image_copy import inspection_waits
from hotupgrade_operator.release.model.actions import InspectImage, StartUpgrade
from hotupgrade_operator.release.model.image_view import ImageView
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.wanted import ImageFacts
from hotupgrade_operator.release.wanted.find import find_wanted
from hotupgrade_operator.release.wanted.inspections import MAX_UNUSED_RESULTS, command_is_due
from tests.worlds.examples import template_of
from tests.worlds.image_world import ImageWorld, digest, image_world
from tests.worlds.stopping_world import with_launcher
from tests.worlds.twin_world import twin_world
from tests.worlds.world import GOOD, NOW, spec

FOLLOWS = Artifact(source=Source(oci=OciSource()))
COMMAND = ("/app/server", "-v")
FIRST = ImageConfig(
    ref="app:1", digest=digest(1), entrypoint=["/app/server"], cmd=["-v"], stop_signal="SIGQUIT"
)
SECOND = changed(FIRST, ref="app:2", digest=digest(4))
UNKNOWN = {"entrypoint": None, "stop_signal": "", "problem": "exceeded quota"}


@dataclass
class InspectingWorld(ImageWorld):
    reports: list[ImageConfig] = field(default_factory=list)  # of the nodes
    signals: set[str] = field(default_factory=set)  # that agents were told
    inspected: set[str] = field(default_factory=set)  # images for which a plan has created a pod

    @property
    def wanted(self):
        seen, status = self.seen, self.seen.status
        stored = {"configs": tuple(status.image_configs), "image_command": status.image_command}
        seen = replace(seen, stored_images=replace(seen.stored_images, enabled=True, **stored))
        asked = {each.ref for each in find_wanted(seen, self.now).images.open}
        found = tuple(each for each in self.reports if each.ref in asked & self.inspected)
        return find_wanted(replace(seen, shared_images=found), self.now)

    def command(self, action):
        if isinstance(action, InspectImage):
            self.inspected.add(action.asked.ref)
        if isinstance(action, StartUpgrade):
            self.signals.add(upgrade_command(action, self.wanted).handoff.stop_signal)
        super().command(action)

    def change_pods(self, **changes):
        for pod in self.seen.pods:
            self.put(changed(pod, **changes))


def running(*reports, artifact=FOLLOWS, container=None, **more):
    w = InspectingWorld(image_world(artifact, **more).seen, reports=list(reports))
    w.change_workload(spec=template_of(Container("web", image="app:1", **(container or {}))))
    w.change_pods(image_id=f"app@{digest(1)}", image_digest=digest(1))
    w.change_pods(command=COMMAND, command_of_image=True)
    w.settle(4)
    return w


def released(w):
    w.set_image("app:2")
    w.settle(15)
    return w


def test_the_same_command_goes_hot_with_the_signal_of_the_image():
    w = released(running(FIRST, SECOND))
    assert (w.releases, w.rolls, w.signals) == ([True], [], {"SIGQUIT"})
    assert w.condition("Ready") == ("True", "Upgraded")


@pytest.mark.parametrize("command", [[], list(COMMAND)])
@pytest.mark.parametrize(
    ("change", "why"),
    [
        ({"cmd": []}, "its CMD differs"),
        ({"entrypoint": ["web"]}, "its ENTRYPOINT differs"),
        ({"stop_signal": "SIGINT"}, "its STOPSIGNAL is SIGINT"),
        (UNKNOWN, "exceeded quota; set the container's command"),
    ],
)
def test_another_command_or_signal_rolls(change, why, command):
    w = released(running(FIRST, changed(SECOND, **change), command=command))
    assert (len(w.rolls), w.signals) == (1, set())
    assert why in w.seen.status.image.refused
    assert w.seen.status.image_command == command


@pytest.mark.parametrize("own", [{"command": ["/own"]}, {"container": {"command": ("/own",)}}])
def test_the_users_command_wins(own):
    assert released(running(FIRST, changed(SECOND, cmd=[]), **own)).releases == [True]


@pytest.mark.parametrize(("in_spec", "wanted"), [(False, "SIGUSR1"), (True, "SIGTERM")])
def test_the_users_signal_wins(in_spec, wanted):
    w = running(FIRST, SECOND, container={"lifecycle": Lifecycle(stop_signal="SIGUSR1")})
    w.seen = replace(w.seen, stored_images=ImageView(names_stop_signal=in_spec))
    assert released(w).signals == {wanted}


def test_a_release_waits_for_its_command():
    w = released(running(FIRST))
    assert (w.condition("Ready"), w.signals) == (("False", "ResolvingImage"), set())


@pytest.mark.parametrize(("signal", "keeps_pods"), [("SIGQUIT", True), ("SIGINT", False)])
def test_only_the_end_of_the_hold_waits_for_the_new_signal(signal, keeps_pods):
    w = released(running(FIRST, container={"command": COMMAND}))
    assert (w.signals, w.releases) == ({"SIGQUIT"}, [])
    w.reports.append(changed(SECOND, stop_signal=signal))
    w.settle(2)
    assert w.releases == [keeps_pods]


@pytest.mark.parametrize(
    ("container", "waits"), [({"command": COMMAND}, {False, True}), ({}, {False})]
)
def test_inspection_of_only_the_signal_waits_while_pods_copy_the_image(container, waits):
    w = running(FIRST, container=container)
    w.set_image("app:2")
    seen = []
    for _ in range(15):
        seen.append(bool(w.wanted.images.open) and not w.decide().stages.short_lived_pods)
        w.settle(1)
    assert (set(seen), seen[-1]) == (waits, False)


@pytest.mark.parametrize(("state", "waits"), [(PodState.PROBING, True), (PodState.HOLDING, False)])
def test_inspection_of_only_the_signal_also_waits_while_a_new_process_starts(state, waits):
    w = running(FIRST, container={"command": COMMAND})
    w.set_image("app:2")
    for _ in range(15):
        if w.wanted.images.open and any(pod.progress for pod in w.wanted.pods):
            break
        w.settle(1)
    for pod in [pod for pod in w.seen.pods if pod.agent.progress]:
        w.go_on(pod, state)
    assert inspection_waits(w.wanted, []) is waits


def test_a_named_version_waits_for_the_signal_and_rolls_without_it():
    w = running(artifact=GOOD)
    assert not w.rolls
    w.reports.append(changed(FIRST, **UNKNOWN))
    w.settle(2)
    assert (len(w.rolls), w.signals) == (1, set())
    assert w.condition("Preflight") == ("False", "StopSignal")


def test_the_next_release_tries_a_failed_inspection_again():
    w = running(changed(FIRST, **UNKNOWN))
    w.reports = [FIRST, SECOND]
    assert released(w).releases == [True]


@pytest.mark.parametrize(
    ("app", "named", "usual"),
    [
        ({"image": "example.com/orders:1", "command": ["/orders", "postgres"]}, False, ""),
        ({"image": "example.com/kongo:1"}, False, ""),
        ({"image": "docker.io/library/nginx:1.27"}, False, "SIGQUIT"),
        ({"image": "docker.io/library/nginx:1.27"}, True, ""),
        ({"image": "shop:1", "command": ["/usr/sbin/php-fpm8.2"]}, False, "SIGQUIT"),
        ({"image": "shop:1", "command": ["/entrypoint.sh"], "args": ["haproxy"]}, False, "SIGUSR1"),
    ],
)
def test_without_inspection_an_image_that_is_known_for_its_signal_rolls(app, named, usual):
    w = image_world(GOOD)
    workload = read_spec({"template": {"spec": {"containers": [{"name": "web", **app}]}}})
    images = ImageView(names_stop_signal=named)
    w.seen = replace(w.seen, can_follow=False, workload=workload, stored_images=images)
    w.reconcile()
    assert (bool(w.rolls), bool(w.started)) == (bool(usual), not usual)
    assert (f"{usual}; set spec.handoff.stopSignal" in w.message("Fallback")) == bool(usual)
    levels = [each.level for each in w.seen.status.preflight if each.check == "StopSignal"]
    assert levels == ([] if named else ["Block" if usual else "Pass"])


@pytest.mark.parametrize(
    ("handled", "named", "of_kubelet", "sent"),
    [
        ("", False, "", ("SIGTERM", True)),
        ("SIGQUIT", False, "", None),
        ("SIGQUIT", True, "", ("SIGTERM", False)),
        ("SIGQUIT", False, "SIGWINCH", ("SIGWINCH", False)),
    ],
)
def test_without_inspection_a_program_that_handles_another_signal_rolls(
    handled, named, of_kubelet, sent
):
    w = image_world(GOOD)
    w.seen = replace(w.seen, can_follow=False, stored_images=ImageView(names_stop_signal=named))
    with_launcher(w, other_stop_signal=handled)
    w.seen = replace(w.seen, pods=tuple(changed(p, stop_signal=of_kubelet) for p in w.seen.pods))
    wanted = w.wanted
    starts = [each for each in w.reconcile().actions if isinstance(each, StartUpgrade)]
    commands = [upgrade_command(each, wanted) for each in starts]
    assert {(c.handoff.stop_signal, c.finds_stop_signal) for c in commands} == {sent} - {None}
    assert bool(w.rolls) == ("handles SIGQUIT" in w.message("Fallback")) == (sent is None)


def test_pods_with_the_former_command_of_a_moved_tag_are_replaced_once():
    w = running(FIRST)
    w.reports = [changed(FIRST, digest=digest(7), cmd=[])]
    w.change_pods(image_id=f"app@{digest(7)}", image_digest=digest(7))
    w.settle(4)
    assert (len(w.rolls), w.condition("Ready")[0]) == (1, "False")


def test_pods_without_a_launcher_have_their_image_and_the_next_release_replaces_them():
    w = running(FIRST, SECOND)
    w.change_pods(injected=False, agent=None, command=())
    w.settle(2)
    assert (w.condition("Ready")[0], w.rolls) == ("True", [])
    assert released(w).releases == [False]


def test_the_status_keeps_few_images():
    seen = running(FIRST).wanted.seen
    others = [changed(FIRST, ref=f"other:{number}") for number in range(30)]
    kept = find_wanted(replace(seen, shared_images=others), NOW).images.configs
    assert kept == (*others[-MAX_UNUSED_RESULTS:], FIRST)


def injected(config, **app):
    view = ImageView(enabled=True, configs=(config,), config_at_enable=FIRST)
    what = Injection("u", spec(FOLLOWS, command=list(COMMAND)), BootConfig(), "", "", images=view)
    return inject({"spec": {"containers": [{"name": "web", "image": "app:2", **app}]}}, what)


@pytest.mark.parametrize(
    ("change", "app", "wanted"),
    [
        ({"cmd": ["$(id)"]}, {}, ["/app/server", "$$(id)"]),
        ({}, {"args": ["-q"]}, ["/app/server"]),
        ({"entrypoint": []}, {"args": ["web"]}, []),
    ],
)
def test_a_new_pod_gets_the_command_of_its_image(change, app, wanted):
    pod = injected(changed(SECOND, **change), **app)
    assert pod["spec"]["containers"][0]["command"][4:] == [
        "--stop-signal",
        "SIGQUIT",
        "--",
        *wanted,
    ]
    (restored,) = without_injection(pod)["spec"]["containers"]
    assert (restored.get("command"), restored.get("args")) == (None, app.get("args"))


@pytest.mark.parametrize(("config", "waits"), [(FIRST, True), (changed(SECOND, **UNKNOWN), False)])
def test_a_new_pod_never_gets_the_command_of_another_image(config, waits):
    with pytest.raises(CommandUnknown) as refused:
        injected(config)
    assert refused.value.is_awaited is waits


@pytest.mark.parametrize(
    ("name", "age", "is_due"),
    [("program", 1, True), ("entrypoint", 1, True), ("program", 30, False), ("signal", 1, False)],
)
def test_only_a_young_pod_that_a_release_waits_for_is_polled_often(name, age, is_due):
    metadata = {"name": "p", "creationTimestamp": format_time(NOW)}
    pod = msgspec.convert(
        {"metadata": metadata, "spec": {"containers": [{"name": name}]}}, InspectionPod
    )
    assert command_is_due([pod], NOW + timedelta(seconds=age)) is is_due


def reported(name, state, seconds=0):
    """Beside a sidecar of another webhook."""
    other = {"name": "a-proxy", "state": {"waiting": {"message": 'exec: "proxy": not found'}}}
    pod = {
        "metadata": {"name": "p", "creationTimestamp": format_time(NOW)},
        "spec": {"containers": [{"name": "a-proxy"}, {"name": name}]},
        "status": {"containerStatuses": [other, {"name": name, "state": state}]},
    }
    return outcome(msgspec.convert(pod, InspectionPod), NOW + timedelta(seconds=seconds))


@pytest.mark.parametrize(
    ("error", "word"),
    [
        ("exec /my app: argument list too long\n", "/my app"),
        ('unable to start container process: exec: "./app": stat ./app: no such file', "./app"),
        ('{"msg":"exec container process `/app`: Argument list too long"}', "/app"),
        ("executable file `app` not found in $PATH", "app"),
        ("failed to generate spec: no command specified", ""),
    ],
)
def test_errors_of_runtimes_name_the_program(error, word):
    assert reported("program", {"terminated": {"message": error}}).word == word


@pytest.mark.parametrize(("said", "read"), [("SIGRTMIN+29", "SIGRTMAX-1"), ("SIGCONT", "")])
def test_only_signals_that_agents_know_are_read(said, read):
    message = json.dumps({"words": [], "stopSignal": said})
    assert reported("signal", {"terminated": {"message": message}}).stop_signal == read


def test_a_failure_is_reported_although_a_sidecar_keeps_the_pod_running():
    assert reported("signal", {"terminated": {"message": "no such user"}}).problem == "no such user"


def test_a_pull_may_fail_once():
    state = {"waiting": {"reason": "ErrImagePull", "message": "not found"}}
    assert reported("signal", state) is None
    assert "does not have the image" in reported("signal", state, 20).problem


def test_a_single_process_serves_until_its_successor_can_be_created():
    rolls = Strategy(type=StrategyType.ROLLING_UPDATE)
    w = released(running(FIRST, handoff=Handoff(overlap=Overlap.NEVER), strategy=rolls))
    assert w.seen.workload.held
    w.reports.append(SECOND)
    w.settle(2)
    assert (w.releases, w.rolls, w.added) == ([False], [], [])
    assert "spec.strategy.type is RollingUpdate" in w.seen.status.image.refused


@pytest.mark.parametrize("overlap", list(Overlap))
def test_a_new_pod_waits_for_its_command_only_while_an_old_one_can_serve(overlap):
    status = running(FIRST, handoff=Handoff(overlap=overlap)).seen.status
    metadata = {"name": "web", "namespace": "default", "uid": "u", "resourceVersion": "1"}
    raw = json.dumps({"metadata": metadata, "spec": {}})
    resource = msgspec.json.decode(raw, type=HotUpgradeObject)
    view = ImageView.stored(resource, Memory.of(status), enabled=True)
    assert view.pods_may_wait == (overlap is not Overlap.NEVER)


def test_pods_without_a_launcher_serve_until_new_ones_can_get_one():
    w = running(FIRST)
    w.change_pods(injected=False, agent=None)
    assert released(w).releases == []
    w.reports.append(SECOND)
    w.settle(2)
    assert w.releases == [False]


@pytest.mark.parametrize("has_keeper", [True, False])
def test_signal_is_inspected_before_the_gap_of_a_whole_image(has_keeper):
    w = twin_world(1)
    w.change_workload(spec=template_of(Container("web", image="app:1", command=COMMAND)))
    w.set_image("app:2")
    pod = changed(w.seen.pods[0], record=changed(w.seen.pods[0].record, stop_first=has_keeper))
    facts = ImageFacts(ImageView(enabled=True), w.seen.spec, w.seen.workload, [pod])
    assert (
        "app:2" in [each.ref for each in inspection_requests(facts, ResolvedImage())]
    ) == has_keeper
