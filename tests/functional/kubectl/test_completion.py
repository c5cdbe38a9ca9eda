"""`kubectl_complete-hotupgrade`. tests/e2e/test_web_page.py calls it through kubectl."""

import pytest

from hotupgrade_demo.kinds import kind_of
from hotupgrade_kubectl.completion import complete
from tests.functional.kubectl.plugin import SPEC


@pytest.fixture
async def choices(plugin, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(plugin.kubeconfig))
    history = [{"revision": "a1", "version": "1.8.1", "result": "Stable"}]
    api = {"metadata": {"name": "api"}, "spec": SPEC, "status": {"history": history}}
    await plugin.server.put(kind_of("hotupgrades"), "bank", api)
    for name in ("bank", "shop"):
        await plugin.server.put(kind_of("namespaces"), "", {"metadata": {"name": name}})
    pod = {"metadata": {"name": "web-a", "labels": {"hotupgrade.io/name": "web"}}}
    await plugin.server.put(kind_of("pods"), "shop", pod)

    async def of(line):
        return " ".join(each.partition("\t")[0] for each in await complete(line.split(" ")))

    return of


async def test_commands_options_and_values_are_completed(choices):
    expected = {
        "p": "promote pause :4",
        "-n shop da": "dashboard :4",
        "dashboard --r": "--read-only :4",
        "promote web --f": "--full :4",
        "enable --d": "--dry-run :4",
        "enable deploy/web --scope ": "Path Image :4",
        "list -o ": "json :4",
        "list --output=j": "json :4",
        "status ": "web :4",
        "status --wait --timeout 5 w": "web :4",
        "status web ": ":4",
        "status -n bank ": "api :4",
        "-nbank abort ": "api :4",
        "--namespace=bank undo api --to 1": "1.8.1 :4",
        "status -n ": "bank shop :4",
        "--namespace=b": "bank :4",
        "list --context ": "here :4",
        "enable ": "deployment/web :4",
        "disable ": "deployment/web :4",
        "disable deployment/web --d": "--dry-run :4",
        "enable deployment/web --name ": ":4",
        "exec web --pod ": "web-a :4",
        "exec web -- ls -": ":4",
        "lint a.yaml ": ":0",
        "list --kubeconfig ": ":0",
        "nothing --unknown ": ":4",
        "status --context absent ": ":4",
    }
    assert {line: await choices(line) for line in expected} == expected


async def test_cluster_is_asked_as_the_given_user_and_only_for_its_names(choices, front):
    assert "status" in await choices("")
    assert front.requests == []
    front.failures["hotupgrades"] = 403
    assert await choices("status --as eve ") == ":4"
    assert [request.headers["Impersonate-User"] for request in front.requests] == ["eve"]
