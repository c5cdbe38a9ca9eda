"""`kubectl hotupgrade disable`."""

import asyncio
from dataclasses import dataclass, field

import pytest
from aiohttp import web

from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.resource import LABEL_NAME, LABEL_REVISION
from hotupgrade_demo.kinds import kind_of
from hotupgrade_kubectl.commands.disable_check import selector_problem
from hotupgrade_operator.objects.records import data_version
from hotupgrade_operator.objects.records.hold import ANNOTATION_STATE
from tests.functional.kubectl.plugin import SPEC, Front
from tests.functional.operator.operator_parts import until
from tests.worlds import held_workloads
from tests.worlds.resource_autoscalers import after_command, command_in, horizontal, metric

DISABLE = ("disable", "deployment/web", "--yes")
FOLLOWS = {**SPEC, "artifact": {"source": {"oci": {}}}}
HALTED = {"type": "Halted", "status": "True", "reason": "ProcessExited"}
RESTORED = {"type": "Ready", "status": "False", "reason": "PodsNotReplaced", "message": "has web:2"}


@dataclass
class Racing(Front):
    """before_patch: coroutines that run between the plugin's checks and its next patch."""

    before_patch: list = field(default_factory=list)

    @web.middleware
    async def admit(self, request, handler):
        if request.method == "PATCH" and self.before_patch:
            await self.before_patch.pop()
        return await Front.admit(self, request, handler)


@pytest.fixture
def front():
    return Racing()


def workload(image="web:1", state="", **spec):
    made = held_workloads.deployment(image, held=bool(state), more={LABEL_NAME: "web"})
    if state:
        made["metadata"]["annotations"][ANNOTATION_STATE] = state
    return {**made, "spec": made["spec"] | spec, "status": {"readyReplicas": 3}}


async def enable(plugin, deployment=None, spec=FOLLOWS, revision="image", **status):
    hot_upgrade = {"metadata": {"name": "web"}, "spec": spec, "status": status}
    pod = {"metadata": {"name": "web-a", "labels": {LABEL_NAME: "web", LABEL_REVISION: revision}}}
    await plugin.server.put(kind_of("hotupgrades"), "shop", hot_upgrade)
    await plugin.server.put(kind_of("deployments"), "shop", deployment or workload())
    await plugin.server.put(kind_of("pods"), "shop", pod)


def left(plugin):
    """Whether the label and the HotUpgrade exist."""
    template = plugin.server.get("deployments", "shop", "web")["spec"]["template"]
    is_labelled = LABEL_NAME in template["metadata"]["labels"]
    return is_labelled, bool(plugin.server.get("hotupgrades", "shop", "web"))


def writes(front):
    return [each.method for each in front.requests if each.method != "GET"]


async def test_hot_upgrade_is_deleted_only_when_the_new_pods_are_ready(plugin, front):
    async def waits():
        before = len(front.requests)
        await until(lambda: running.done() or len(front.requests) > before + 2)
        return left(plugin) == (False, True)

    async def set_ready(count):
        stored = plugin.server.get("deployments", "shop", "web")
        changed = {**stored, "status": {"readyReplicas": count}}
        await plugin.server.put(kind_of("deployments"), "shop", changed)

    await enable(plugin)
    running = asyncio.create_task(plugin.run(*DISABLE))
    await until(lambda: running.done() or not left(plugin)[0])
    await set_ready(2)
    await plugin.server.delete(kind_of("pods"), "shop", "web-a")
    assert await waits()
    await set_ready(3)
    done = await running
    warning, *results = done.output.splitlines()
    assert warning.startswith("Kubernetes replaces all pods of deployment/web")
    assert results == ["deployment/web unlabelled", "hotupgrade/web deleted"]
    assert "Waiting for the rolling update: 0 left to replace, 2 of 3 ready" in done.error
    assert (done.code, left(plugin), writes(front)) == (0, (False, False), ["PATCH", "DELETE"])


async def test_it_goes_on_after_each_interruption(plugin, front):
    await enable(plugin)
    for _ in range(2):
        cut = await plugin.run(*DISABLE, "--timeout=1")
        assert (cut.code, "until you run this command again" in cut.error) == (1, True)
        await until(lambda: not left(plugin)[0])
        assert left(plugin) == (False, True)
    await plugin.server.delete(kind_of("pods"), "shop", "web-a")
    done = await plugin.run(*DISABLE)
    assert (done.code, done.output) == (0, "deployment/web unchanged\nhotupgrade/web deleted\n")
    again = await plugin.run(*DISABLE)
    assert (again.code, again.output) == (0, "deployment/web is not enabled\n")
    assert writes(front) == ["PATCH", "DELETE"]


async def test_dry_run_says_what_happens_and_how_to_restore_an_autoscaler(plugin, front):
    await enable(plugin)
    adjusted = horizontal(metric("cpu", 55))
    adjusted["metadata"]["annotations"] = {"hotupgrade.io/plain-cpu-utilization": "70"}
    await plugin.server.put(kind_of("horizontalpodautoscalers"), "shop", adjusted)
    done = await plugin.run(*DISABLE, "--dry-run")
    assert (done.code, writes(front)) == (0, [])
    assert done.output.startswith("Kubernetes replaces all pods")
    assert done.output.endswith("unlabelled (dry run)\nhotupgrade/web deleted (dry run)\n")
    patch, forget = command_in(done.output).split(" && ")
    assert after_command(adjusted, patch)["spec"]["metrics"] == [metric("cpu", 70)]
    assert forget.endswith("hpa web --namespace shop hotupgrade.io/plain-cpu-utilization-")


@pytest.mark.parametrize(
    ("state", "why"),
    [
        ({"deployment": workload("web:2", "Failed: exit 1")}, "new pods would get web:2; "),
        ({"phase": "Aborted"}, "new pods would get what was rejected"),
        ({"deployment": workload("web:2", "Upgrading")}, "a release is under way"),
        ({"spec": SPEC, "updateRevision": "a1"}, "a release is under way"),
        ({"spec": SPEC, "conditions": [HALTED]}, "may have migrated the data"),
        ({"spec": SPEC, "revision": "a1", "stableVersion": "1.8"}, "not version 1.8"),
        ({"spec": SPEC, "dataRevision": "a1"}, "not version a1"),
        ({"conditions": [RESTORED]}, "would not get what serves now: has web:2"),
        ({"deployment": workload(selector={"matchLabels": {LABEL_NAME: "web"}})}, "its selector"),
    ],
)
async def test_it_refuses_if_new_pods_would_not_serve_the_same_version(plugin, front, state, why):
    await enable(plugin, **state)
    for options in ((), ("--dry-run",)):
        refused = await plugin.run(*DISABLE, *options)
        assert (refused.code, refused.output, writes(front)) == (1, "", [])
        assert refused.error.startswith("kubectl hotupgrade: cannot disable deployment/web: ")
        assert why in refused.error


@pytest.mark.parametrize(
    ("selector", "is_refused"),
    [({LABEL_NAME: "web"}, True), ({LABEL_REVISION: "a1"}, True), ({"app": "web"}, False)],
)
def test_service_must_not_lose_its_pods(selector, is_refused):
    metadata = {"name": "front", "labels": {LABEL_NAME: "web"}}
    why = selector_problem(
        workload(), [{"metadata": metadata, "spec": {"selector": selector}}], "web"
    )
    assert why.startswith("Service front would lose all pods") == is_refused


@pytest.mark.parametrize("is_deleted", [False, True])
async def test_data_of_a_named_version_counts_without_a_status(plugin, front, is_deleted):
    deployment = workload()
    data = data_version.DataVersion("uid", "uid", BootConfig(revision="a1", version="1.8"))
    deployment["metadata"]["annotations"] = {data_version.ANNOTATION: data_version.encode(data)}
    await enable(plugin, deployment, SPEC, revision="")
    if is_deleted:
        await plugin.server.delete(kind_of("hotupgrades"), "shop", "web")
    refused = await plugin.run(*DISABLE, "--timeout=1")
    assert (refused.code, writes(front)) == (1, [])
    assert "version 1.8 may have migrated the data" in refused.error


async def test_release_that_begins_after_the_checks_is_not_rolled_out(plugin, front):
    await enable(plugin)
    held = workload("web:2", "Upgrading")
    front.before_patch.append(plugin.server.put(kind_of("deployments"), "shop", held))
    refused = await plugin.run(*DISABLE)
    assert ("a release is under way" in refused.error, left(plugin)) == (True, (True, True))


async def test_it_does_not_wait_for_pods_that_no_controller_replaces(plugin):
    await enable(plugin, workload(paused=True))
    done = await plugin.run(*DISABLE)
    assert (done.code, left(plugin)) == (1, (False, True))
    assert "kubectl rollout resume" in done.error


async def test_hot_upgrade_of_another_workload_stays(plugin):
    other = {**FOLLOWS, "workloadRef": {**SPEC["workloadRef"], "name": "api"}}
    await enable(plugin, spec=other)
    await plugin.server.delete(kind_of("pods"), "shop", "web-a")
    assert ((await plugin.run(*DISABLE)).code, left(plugin)) == (0, (False, True))
