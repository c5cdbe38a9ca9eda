"""`kubectl hotupgrade status` and `list`."""

import asyncio
import json
import os

from hotupgrade_demo.kinds import kind_of
from tests.functional.kubectl.plugin import PLUGIN, SPEC, Object, Plugin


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
