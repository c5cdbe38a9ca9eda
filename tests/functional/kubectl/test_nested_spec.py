"""A spec that is nested more deeply than Python can decode."""

from pathlib import Path

from aiohttp import web
from aiohttp.typedefs import Handler

from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.kinds import kind_of
from tests.functional.kubectl.plugin import KUBECONFIG, SPEC, Plugin
from tests.functional.launcher_process import free_port

LEVELS = 5000


@web.middleware
async def nest(request: web.Request, handler: Handler) -> web.StreamResponse:
    """The embedded API server could not encode it, either."""
    answer = await handler(request)
    if isinstance(answer, web.Response) and answer.text:
        answer.text = answer.text.replace('"NESTED"', "[" * LEVELS + "]" * LEVELS)
    return answer


async def test_deeply_nested_spec_hides_no_other_hot_upgrade(tmp_path: Path) -> None:
    plugin, port = Plugin(ApiServer(admission=nest), tmp_path / "kubeconfig"), free_port()
    plugin.kubeconfig.write_text(KUBECONFIG.format(port=port))
    health = {"httpGet": {"port": 80}, "expect": {"json": {"status": "NESTED"}}}
    for name, spec in (("deep", {**SPEC, "health": health}), ("web", SPEC)):
        made = {"metadata": {"name": name}, "spec": spec}
        await plugin.server.put(kind_of("hotupgrades"), "shop", made)
    await plugin.server.start("127.0.0.1", port)
    try:
        listed, shown = await plugin.run("list"), await plugin.run("status", "deep")
    finally:
        await plugin.server.stop()
    assert [line.split()[0] for line in listed.output.splitlines()[1:3]] == ["deep", "web"]
    assert "spec.health.expect.json" in shown.output
