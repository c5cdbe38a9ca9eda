"""Which autoscalers the added containers mislead, and that the printed command mends each."""

from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.artifact import Artifact
from hotupgrade_api.launcher_status import ProcessGeneration, ProcessState
from hotupgrade_api.spec import Autoscaling, AutoscalingMode
from hotupgrade_operator.admission.injection.inject import inject
from hotupgrade_operator.features.autoscalers.misreadings import (
    PodSize,
    misreadings,
    overlap_reading,
    pod_size,
    predicted_obstacles,
    request_readers,
)
from hotupgrade_operator.features.autoscalers.resource_autoscaler import KINDS
from hotupgrade_operator.objects.kube.limit_range import Range, with_defaults
from hotupgrade_operator.release.model.features import UNREAD_OVERLAP
from tests.worlds.admitted_pods import pod, what
from tests.worlds.resized_world import RESIZE
from tests.worlds.resource_autoscalers import after_command, horizontal, metric, scaled, trigger

WHOLE = msgspec.convert({"source": {"oci": {"scope": "Image"}}}, Artifact)
WAYS = {"agent": {}, "twin": {"artifact": WHOLE}, "keeper": {"artifact": WHOLE}}
PROXY = {
    "name": "proxy",
    "image": "p:1",
    "resources": {"limits": {"cpu": "100m", "memory": "64Mi"}},
}
NATIVE = {**PROXY, "restartPolicy": "Always"}
EXTERNAL = {"type": "External", "external": {"metric": {"name": "load"}}}


def guaranteed(cpu="250m", memory="128Mi", **more):
    return pod(resources={"limits": {"cpu": cpu, "memory": memory}})["spec"] | more


def burstable(cpu="250m", memory="128Mi", **more):
    return pod(resources={"requests": {"cpu": cpu, "memory": memory}})["spec"] | more


def of_pod(**resources):
    return pod()["spec"] | {"resources": resources}


def beside(spec, container):
    return spec | {"containers": [*spec["containers"], container]}


def size(spec, way="agent", ranges=()) -> PodSize:
    plain, keeps = with_defaults(spec, ranges), way == "keeper"
    injection = replace(what(container="web", **WAYS[way]), stop_first=keeps, limit_ranges=ranges)
    injected = inject({"metadata": {}, "spec": plain}, injection)["spec"]
    assert len(injected["containers"]) == len(plain["containers"]) + (way != "agent")
    return pod_size(plain, injected, "web", has_keeper=keeps)


def read(autoscaler):
    kind = next(each for each in KINDS if each.kind == autoscaler["kind"])
    stored = {**autoscaler, "metadata": {**autoscaler["metadata"], "namespace": "shop"}}
    return filter(None, [msgspec.convert(stored, kind).read()])


def found(autoscaler, of_pods, **spec):
    return misreadings(read(autoscaler), what(**spec).spec, of_pods)


def mended(autoscaler, of_pods):
    (misread,) = found(autoscaler, of_pods)
    after = after_command(autoscaler, misread.command)
    assert found(after, of_pods) == ()
    return after


SMALL = {"cpu": "100m", "memory": "128Mi"}
AT_LEAST = (Range(type="Container", min={"cpu": "100m"}),)
DEFAULTS = (Range(type="Container", default=SMALL, default_request=SMALL),)
MISLED = {
    "guaranteed": (size(guaranteed()), "cpu", 70, "70 % as about 39 %, and may run too few"),
    "twin": (size(guaranteed(), "twin"), "cpu", 70, "70 % as about 40 %"),
    "keeper": (size(guaranteed("1"), "keeper"), "cpu", 70, "70 % as about 54 %"),
    "small burstable": (size(burstable("10m")), "cpu", 80, "80 % as about 67 %"),
    "sidecar": (size(beside(guaranteed(), PROXY)), "cpu", 70, "70 % as about 45 %"),
    "native": (size(guaranteed(initContainers=[NATIVE])), "cpu", 70, "70 % as about 45 %"),
    "init container": (size(guaranteed(initContainers=[PROXY])), "cpu", 70, "as about 39 %"),
    "of the pod": (size(of_pod(requests={"cpu": "10m"})), "cpu", 80, "80 % as about 67 %"),
    "minimum": (size(burstable("500m"), "twin", AT_LEAST), "cpu", 70, "70 % as about 50 %"),
    "defaults": (size(pod()["spec"], "agent", DEFAULTS), "cpu", 70, "70 % as about 24 %"),
    "memory": (size(guaranteed()), "memory", 80, "80 % as about 61 %, and may run too few"),
    "low memory": (size(burstable()), "memory", 70, "35 % as about 47 %, and may run too many"),
    "memory value": (size(pod()["spec"]), "memory", "100Mi", "use of 100Mi as about 134Mi"),
    "cpu value": (size(burstable(), "twin"), "cpu", "20m", "use of 20m as about 23m"),
}
RIGHT = {
    "large guaranteed": (size(guaranteed("2")), "cpu", 70),
    "large with a twin": (size(guaranteed("2"), "twin"), "cpu", 70),
    "large with a keeper": (size(guaranteed("4"), "keeper"), "cpu", 70),
    "small burstable": (size(burstable("50m")), "cpu", 80),
    "small with a twin": (size(burstable("50m"), "twin"), "cpu", 80),
    "burstable": (size(burstable("100m")), "cpu", 70),
    "burstable with a keeper": (size(burstable("100m"), "keeper"), "cpu", 70),
    "guaranteed as a whole": (size(of_pod(limits={"cpu": "250m", "memory": "1Gi"})), "cpu", 70),
    "large memory": (size(burstable(memory="1Gi")), "memory", 70),
    "a value ignores requests": (size(guaranteed()), "cpu", "200m"),
    "large memory value": (size(guaranteed()), "memory", "1Gi"),
    "no request": (size(pod()["spec"]), "cpu", 70),
    "sidecar without a request": (size(beside(burstable("10m"), {"name": "logs"})), "cpu", 70),
}


@pytest.mark.parametrize("case", MISLED)
@pytest.mark.parametrize(("kind", "part"), [(horizontal, metric), (scaled, trigger)])
def test_misled_autoscaler_is_named_and_its_command_mends_it(case, kind, part):
    of_pods, resource, target, reading = MISLED[case]
    autoscaler = kind(part(resource, target))
    (misread,) = found(autoscaler, of_pods)
    assert misread.problem.startswith(f"{autoscaler['kind']} web ")
    assert reading in misread.problem
    assert mended(autoscaler, of_pods) != autoscaler


@pytest.mark.parametrize("case", RIGHT)
def test_reading_within_a_tenth_is_not_reported(case):
    of_pods, resource, target = RIGHT[case]
    assert found(horizontal(metric(resource, target)), of_pods) == ()


@pytest.mark.parametrize("way", ["agent", "keeper"])
def test_only_container_is_measured_alone_and_other_metrics_stay(way):
    before = horizontal(EXTERNAL, metric("cpu", 70), metric("memory", "1Gi"))
    first, second, third = mended(before, size(guaranteed(), way))["spec"]["metrics"]
    assert (first, third) == (EXTERNAL, metric("memory", "1Gi"))
    own = {**metric("cpu", 70)["resource"], "container": "web"}
    assert second == {"type": "ContainerResource", "containerResource": own}


@pytest.mark.parametrize(
    ("of_pods", "target"),
    [
        (size(guaranteed(), "twin"), 40),
        (size(beside(guaranteed(), PROXY)), 45),
        (size(guaranteed(initContainers=[NATIVE])), 45),
        (size(of_pod(requests={"cpu": "10m"})), 60),
    ],
    ids=["the app moves", "sidecar", "native sidecar", "of the pod"],
)
def test_target_is_adjusted_where_no_container_stands_for_the_pod(of_pods, target):
    after = mended(horizontal(metric("cpu", 70)), of_pods)
    assert after["spec"]["metrics"] == [metric("cpu", target)]
    assert after["metadata"]["annotations"] == {"hotupgrade.io/plain-cpu-utilization": "70"}


def test_adjusted_target_is_reported_again_when_it_no_longer_fits():
    small, large = (size(guaranteed(cpu), "twin") for cpu in ("250m", "4"))
    adjusted = mended(horizontal(metric("cpu", 70)), small)
    reverted = {**adjusted, "spec": horizontal(metric("cpu", 70))["spec"]}
    assert "is 70 %, but the 70 % in its annotation" in found(reverted, small)[0].problem
    assert mended(reverted, small) == adjusted
    assert mended(adjusted, large)["spec"]["metrics"] == [metric("cpu", 67)]
    (alone,) = mended(adjusted, size(guaranteed("4")))["spec"]["metrics"]
    assert alone["containerResource"]["target"]["averageUtilization"] == 70


@pytest.mark.parametrize(("kind", "part"), [(horizontal, metric), (scaled, trigger)])
def test_metric_of_the_apps_container_is_reported_once_the_app_moves_to_a_twin(kind, part):
    before, with_twin = kind(part("cpu", 70)), size(guaranteed(), "twin")
    of_container = mended(before, size(guaranteed()))
    assert "measures only container web" in found(of_container, with_twin)[0].problem
    assert mended(of_container, with_twin) == mended(before, with_twin)
    assert found(of_container, with_twin, autoscaling=Autoscaling(mode=AutoscalingMode.HOLD)) == ()
    assert found(of_container, size(guaranteed(), "keeper")) == ()
    (with_sidecar,) = found(of_container, size(beside(guaranteed(), PROXY), "twin"))
    assert not with_sidecar.command
    assert "mode to Hold" in with_sidecar.advice


def of_overlap(*arguments, **more):
    return reading(*arguments, **more).memory_problem


def reading(autoscaler, of_pods=None, *, start=0.02, mebibytes=15, was_misread=False, **spec):
    sizes = {"start_cpu_seconds": start, "rss_bytes": mebibytes << 20}
    process = ProcessGeneration(number=1, state=ProcessState.SERVING, **sizes)
    of_pods = of_pods or size(burstable("500m", "512Mi"))
    return overlap_reading(
        [*read(autoscaler)], what(**spec).spec, of_pods, [process], was_misread=was_misread
    )


@pytest.mark.parametrize(("kind", "part"), [(horizontal, metric), (scaled, trigger)])
def test_second_process_counts_if_it_adds_over_a_tenth_of_a_target(kind, part):
    cpu, memory = kind(part("cpu", 70)), kind(part("memory", 80))
    assert reading(cpu, mebibytes=400) == UNREAD_OVERLAP
    assert reading(memory, start=20) == reading(memory, start=0)
    assert reading(cpu, start=None) == reading(cpu, start=0.5) == UNREAD_OVERLAP
    costly = reading(cpu, start=10.5)  # 700m for 15 s, and the target is a little over 350m
    assert (costly.memory_problem, costly.pods_per_start) == ("", pytest.approx(2, rel=0.05))
    assert of_overlap(memory, mebibytes=40) == ""
    assert "web would take the memory of a second process" in of_overlap(memory, mebibytes=50)


def readers(autoscaler, **spec):
    return request_readers(read(autoscaler), what(**spec).spec, "web")


@pytest.mark.parametrize(("kind", "part"), [(horizontal, metric), (scaled, trigger)])
def test_autoscaler_reads_a_request_only_for_a_utilization(kind, part):
    both = kind(part("cpu", 70), part("memory", "1Gi"))
    assert readers(both) == {"cpu": f"{both['kind']} web"}


def test_request_counts_unless_the_autoscaler_is_held_or_the_spec_asks_for_it():
    share, ignore = horizontal(metric("memory", 80)), Autoscaling(mode=AutoscalingMode.IGNORE)
    assert readers(share, autoscaling=ignore) == readers(share, handoff=RESIZE) != {}
    assert not readers(share, autoscaling=Autoscaling(mode=AutoscalingMode.HOLD))
    assert not readers(share, autoscaling=ignore, handoff=RESIZE)


def test_manifest_shows_that_a_guaranteed_pod_gets_no_cpu_for_a_slow_start():
    def predicted(pod_spec, **spec):
        autoscalers = [*read(horizontal(metric("cpu", 70)))]
        wanted = msgspec.structs.replace(what(**spec).spec, resizes_by_default=True)
        return predicted_obstacles(autoscalers, wanted, size(pod_spec), stops_first=False)

    (found,) = predicted(guaranteed("4"))
    assert (found.id, found.remedy) == ("cpu-limit", "set spec.autoscaling.mode to Hold")
    assert "if its start takes 12 s of CPU time" in found.message
    assert not predicted(guaranteed("4"), autoscaling=Autoscaling(mode=AutoscalingMode.HOLD))
    sidecar = PROXY | {"resources": {"requests": {"cpu": "100m"}}}
    assert not predicted(beside(guaranteed("4"), sidecar))


def test_memory_that_was_too_much_must_fall_clearly():
    memory = horizontal(metric("memory", 80))
    found = [bool(of_overlap(memory, mebibytes=n, was_misread=True)) for n in (40, 30)]
    assert found == [True, False]


def test_second_process_counts_against_the_target_that_the_metric_has():
    assert of_overlap(horizontal(metric("memory", "140Mi")))
    assert not of_overlap(horizontal(metric("memory", "160Mi")))
    with_proxy = size(beside(burstable(memory="128Mi"), PROXY))
    of_pod, of_app, of_proxy = (horizontal(metric("memory", 100)) for _ in range(3))
    for autoscaler, container in ((of_app, "web"), (of_proxy, "proxy")):
        (each,) = autoscaler["spec"]["metrics"]
        each |= {"type": "ContainerResource"}
        each["containerResource"] = each.pop("resource") | {"container": container}
    counts = [bool(of_overlap(each, with_proxy)) for each in (of_pod, of_app, of_proxy)]
    assert counts == [False, True, False]
    assert not of_overlap(of_pod, size(pod()["spec"]), mebibytes=400), "it has no request"


@pytest.mark.parametrize("mode", AutoscalingMode)
def test_written_mode_allows_a_second_process(mode):
    autoscaling = Autoscaling(mode=mode)
    both = horizontal(metric("cpu", 70), metric("memory", 80))
    found = reading(both, start=20, mebibytes=400, autoscaling=autoscaling)
    assert (found.memory_problem, found.pods_per_start) == ("", 0)


def test_target_that_cannot_be_rounded_closely_is_accepted():
    of_pods = size(guaranteed("1m"), "twin")
    assert mended(horizontal(metric("cpu", 45)), of_pods)["spec"]["metrics"] == [metric("cpu", 2)]


def test_large_init_container_counts_once_a_twin_gives_the_pod_its_own_requests():
    migration = {**PROXY, "resources": {"limits": {"cpu": "4", "memory": "1Gi"}}}
    spec, autoscaler = guaranteed("2", initContainers=[migration]), horizontal(metric("cpu", 70))
    assert found(autoscaler, size(spec)) == ()
    assert "70 % as about 33 %" in found(autoscaler, size(spec, "twin"))[0].problem


def test_command_for_keda_names_the_container_and_quotes_no_other_trigger():
    queue = {"type": "rabbitmq", "metadata": {"host": "amqp://me:secret@queue"}}
    old = {"type": "memory", "metadata": {"type": "Utilization", "value": "80"}}
    before, of_pods = scaled(queue, trigger("cpu", 70), old), size(guaranteed())
    assert "secret" not in found(before, of_pods)[0].command
    triggers = mended(before, of_pods)["spec"]["triggers"]
    assert [each["metadata"].get("containerName") for each in triggers] == [None, "web", "web"]


@pytest.mark.parametrize(
    "autoscaler",
    [
        horizontal(metric("cpu", 70), name="other"),
        horizontal(metric("cpu", 70), kind="StatefulSet"),
        horizontal(EXTERNAL),
        horizontal(metric("nvidia.com/gpu", 70)),
        horizontal(metric("cpu", 70))
        | {"metadata": {"name": "web", "ownerReferences": [{"kind": "ScaledObject", "name": "w"}]}},
        scaled(trigger("cpu", 70, containerName="web")),
        scaled(trigger("cpu", 0), trigger("cpu", "$(id)"), {"type": "cpu"}),
        scaled(trigger("cpu", "1.5") | {"metricType": "Utilization"}),
    ],
)
def test_autoscaler_that_does_not_measure_these_pods_is_left_alone(autoscaler):
    assert found(autoscaler, size(guaranteed())) == ()


@pytest.mark.parametrize("text", ["", "0", "-5", "70%", "'; id #", "9" * 200])
def test_damaged_annotation_is_written_again(text):
    before = horizontal(metric("cpu", 70))
    before["metadata"]["annotations"] = {"hotupgrade.io/plain-cpu-utilization": text}
    after = mended(before, size(guaranteed(), "twin"))
    assert list(after["metadata"]["annotations"].values()) == ["70"]
