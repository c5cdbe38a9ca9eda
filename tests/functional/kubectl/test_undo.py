"""`kubectl hotupgrade undo`, in both ways of use."""

import pytest

from hotupgrade_demo.kinds import kind_of
from tests.functional.kubectl.plugin import SPEC, Plugin

FOLLOWS = {**SPEC, "container": "web", "artifact": {"source": {"oci": {}}}}


async def follow(plugin: Plugin, image: str, *stable: str) -> None:
    containers = [{"name": "log", "image": "log:1"}, {"name": "web", "image": image}]
    workload = {"metadata": {"name": "web"}, "spec": {"template": {"spec": {}}}}
    workload["spec"]["template"]["spec"]["containers"] = containers
    await plugin.server.put(kind_of("deployments"), "shop", workload)
    status = {"stableImages": [{"ref": ref} for ref in stable]}
    whole = {"metadata": {"name": "web"}, "spec": FOLLOWS, "status": status}
    await plugin.server.put(kind_of("hotupgrades"), "shop", whole)


def images(plugin: Plugin) -> list[str]:
    template = plugin.server.get("deployments", "shop", "web")["spec"]["template"]
    return [each["image"] for each in template["spec"]["containers"]]


@pytest.mark.parametrize(
    ("image", "options", "wanted"),
    [
        ("web:3", (), "web:2"),
        ("web:4", (), "web:3"),  # under way, or rolled back
        ("web:3", ("--to", "1"), "web:1"),
        ("web:4", ("--to", "web:2"), "web:2"),
    ],
)
async def test_followed_image_is_set_in_the_workload(plugin, image, options, wanted) -> None:
    await follow(plugin, image, "web:1", "web:2", "web:3")
    done = await plugin.run("undo", "web", *options)
    assert done.code == 0, done.error
    assert images(plugin) == ["log:1", wanted]


@pytest.mark.parametrize(
    ("options", "why"),
    [
        ((), "no earlier image of deployment/web is recorded as stable"),
        (("--to", "1"), "deployment/web has the image web:1 already"),
        (("--to", "7"), "'7' is no version that was stable: must be one of 1"),
    ],
)
async def test_nothing_to_go_back_to(plugin, options, why) -> None:
    await follow(plugin, "web:1", "web:1")
    done = await plugin.run("undo", "web", *options)
    assert (done.code, images(plugin)) == (1, ["log:1", "web:1"])
    assert why in done.error


async def test_named_artifact_is_undone_by_the_operator(operated: Plugin) -> None:
    done = await operated.run("undo", "web", "--to", "image")
    assert done.code == 0, done.error
    assert operated.status["history"][-1]["reason"] == "Undone"
