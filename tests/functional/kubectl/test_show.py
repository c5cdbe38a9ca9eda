"""`kubectl hotupgrade status`, `list` and `history`."""

import asyncio
import json
import os

from hotupgrade_demo.kinds import kind_of
from tests.functional.kubectl.plugin import PLUGIN, SPEC, Object, Plugin
from tests.functional.kubectl.web_page import put_state, put_workload


async def test_status_shows_only_this_hot_upgrades_pods_and_events(plugin: Plugin) -> None:
    pod = {"metadata": {"name": "web-a", "labels": {"hotupgrade.io/name": "web"}}}
    await plugin.server.put(kind_of("pods"), "shop", pod)
    stranger = {"metadata": {"name": "api-a", "labels": {"hotupgrade.io/name": "api"}}}
    await plugin.server.put(kind_of("pods"), "shop", stranger)
    for name in ("web", "api"):
        event = {
            "metadata": {"name": f"{name}.1"},
            "involvedObject": {"kind": "HotUpgrade", "name": name},
            "reason": f"Of{name}",
        }
        await plugin.server.put(kind_of("events"), "shop", event)
    shown = await plugin.run("status", "web")
    assert shown.code == 0, shown.error
    assert shown.output.startswith("web in shop: Pending")
    assert "web-a" in shown.output
    assert "Ofweb" in shown.output
    assert "api" not in shown.output.lower()
    seen = json.loads((await plugin.run("status", "web", "-o", "json")).output)
    assert [p["metadata"]["name"] for p in seen["pods"]] == ["web-a"]
    assert [e["reason"] for e in seen["events"]] == ["Ofweb"]
    assert "no agent" in (await plugin.run("status", "web", "--processes")).output


async def test_texts_from_the_cluster_cannot_control_the_terminal(plugin: Plugin) -> None:
    event = {
        "metadata": {"name": "web.1"},
        "involvedObject": {"kind": "HotUpgrade", "name": "web"},
        "message": "\x1b[2J\x9b2J\x7f[red]gone[/red]\nforged \\u001b",
    }
    await plugin.server.put(kind_of("events"), "shop", event)
    shown = (await plugin.run("status", "web")).output
    assert r"\x1b[2J\x9b2J\x7f[red]gone[/red]\nforged \u001b" in shown


async def test_unreadable_hot_upgrade_is_listed_with_the_reason(
    plugin: Plugin,
) -> None:
    health = {"httpGet": {"port": 80}, "expect": {"json": {"db": {"ready": True}}}}
    made = {"metadata": {"name": "mistaken"}, "spec": {**SPEC, "health": health}}
    await plugin.server.put(kind_of("hotupgrades"), "shop", made)
    listed = (await plugin.run("list")).output.splitlines()
    assert [line.split()[0] for line in listed[1:3]] == ["mistaken", "web"]
    assert "shop/mistaken: cannot read spec: " in listed[3]
    assert "spec.health.expect.json" in listed[3]
    assert "cannot read spec" in (await plugin.run("status", "mistaken")).output


async def test_list_uses_the_contexts_namespace_or_all(plugin: Plugin) -> None:
    other: Object = {"metadata": {"name": "api"}, "spec": SPEC}
    await plugin.server.put(kind_of("hotupgrades"), "elsewhere", other)
    assert "api" not in (await plugin.run("list")).output
    assert "api" in (await plugin.run("list", "-n", "elsewhere")).output
    everywhere = await plugin.run("list", "-A", "-o", "json")
    found = json.loads(everywhere.output)
    assert {each["metadata"]["namespace"] for each in found} == {"shop", "elsewhere"}


async def test_watch_without_a_terminal_prints_each_change(plugin: Plugin) -> None:
    environment = {**os.environ, "KUBECONFIG": str(plugin.kubeconfig), "PYTHONUNBUFFERED": "1"}
    process = await asyncio.create_subprocess_exec(
        *(PLUGIN, "status", "web", "--watch"), env=environment, stdout=asyncio.subprocess.PIPE
    )
    assert process.stdout is not None
    try:
        async with asyncio.timeout(30):
            assert (await process.stdout.readline()).decode().startswith("web in shop: Pending")
            found = plugin.server.get("hotupgrades", "shop", "web")
            assert found is not None
            changed = {**found, "status": {"phase": "Upgrading", "observedGeneration": 1}}
            await plugin.server.put(kind_of("hotupgrades"), "shop", changed)
            while (await process.stdout.readline()).decode() != "web in shop: Upgrading\n":
                pass
    finally:
        process.terminate()
        await process.wait()


async def test_pod_of_a_job_with_the_label_is_not_shown(plugin: Plugin) -> None:
    for name, policy in (("web-1", "Always"), ("migrate-1", "Never")):
        labels = {"hotupgrade.io/name": "web"}
        made = {"metadata": {"name": name, "labels": labels}, "spec": {"restartPolicy": policy}}
        await plugin.server.put(kind_of("pods"), "shop", made)
    shown = (await plugin.run("status", "web")).output
    assert "web-1" in shown
    assert "migrate-1" not in shown


async def test_no_command_reports_a_success_that_the_workload_contradicts(plugin):
    commands = (("status", "web"), ("list",), ("history", "web"), ("promote", "web"))
    await put_state(plugin, "stable")
    for words in commands:
        answer = await plugin.run(*words)
        assert "may be old" not in answer.output + answer.error
    await put_workload(plugin, ready=0)
    status, listed, history, promote = [await plugin.run(*words) for words in commands]
    old = "0 of 4 pods of the Deployment are ready, so the status may be old"
    assert status.output.startswith(f"web in shop: Unknown; {old}")
    assert listed.output.splitlines()[1].split()[1:7] == ["Unknown", "-", "100", "4", "4", "0"]
    assert listed.error == history.error
    assert (history.error.startswith(f"Warn: shop/web: {old}"), old in promote.error) == (True,) * 2
    assert (status.code, listed.code, history.code) == (0, 0, 0)
    (found,) = json.loads((await plugin.run("list", "-o", "json")).output)
    assert (found["status"]["phase"], found["stale"]["readyPods"]) == ("Stable", 0)
    await plugin.server.delete(kind_of("deployments"), "shop", "web")
    assert "the Deployment does not exist" in (await plugin.run("list")).error


async def test_user_who_may_not_read_the_workload_is_told_that_it_was_not_checked(plugin, front):
    await put_state(plugin, "stable")
    front.failures["deployments"] = 403
    for words in (("status", "web"), ("list",), ("history", "web")):
        answer = await plugin.run(*words)
        assert (answer.code, "Stable" in answer.output) == (0, True)
        assert answer.error.startswith("Warn: the status may be old: cannot ")
