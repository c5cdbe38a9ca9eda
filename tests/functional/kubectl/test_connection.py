"""The plugin reaches the API server that kubectl reaches, and logs in as kubectl does."""

import io
import json
import os
import ssl
from pathlib import Path
from typing import Any

import pytest

from hotupgrade_kubectl.client.connection import CannotConnect, ConnectionOptions, connect
from hotupgrade_kubectl.dispatch import run
from hotupgrade_kubectl.main import parser
from tests.functional.kubectl.plugin import Plugin
from tests.functional.launcher_process import free_port

LOGIN = """\
#!/bin/sh
echo "$KUBERNETES_EXEC_INFO" >>"$0.asked"
echo "open https://example.com/device and enter ABCD" >&2
cat <<END
{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential",
 "status": {"token": "t", "expirationTimestamp": "2026-01-01T00:00:00Z"}}
END
"""


async def test_first_of_several_kubeconfigs_names_the_context(
    plugin: Plugin, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    here, other, empty = plugin.kubeconfig, tmp_path / "other", tmp_path / "empty"
    other.write_text(here.read_text().replace("here", "there").replace("shop", "other"))
    empty.touch()

    async def listed(*files: Path) -> str:
        monkeypatch.setenv("KUBECONFIG", os.pathsep.join(map(str, files)))
        output = io.StringIO()
        await run(parser().parse_args(["list"]), output, output)
        return output.getvalue()

    assert "web " in await listed(here, other)
    assert "web " in await listed(empty, tmp_path / "none", here)
    assert await listed(other, here) == "no HotUpgrade found\n"


@pytest.mark.parametrize("text", ["a: [", "- a", "", "\x00", "users: a", "users: [{}]"])
async def test_kubeconfig_that_is_none_is_reported_in_one_line(text: str, plugin: Plugin) -> None:
    plugin.kubeconfig.write_text(text)
    answer = await plugin.run("list")
    assert (answer.code, answer.error.count("\n")) == (1, 1)
    assert "cannot use the kubeconfig" in answer.error


@pytest.mark.parametrize("source", ["proxy-url", "HTTP_PROXY"])
async def test_socks_proxy_is_refused_by_name(
    source: str, plugin: Plugin, monkeypatch: pytest.MonkeyPatch
) -> None:
    proxy, text = f"socks5://me:secret@127.0.0.1:{free_port()}", plugin.kubeconfig.read_text()
    if source == "proxy-url":
        text = text.replace("{server:", f'{{proxy-url: "{proxy}", server:')
    else:
        monkeypatch.setenv("http_proxy", proxy)
        monkeypatch.setenv("no_proxy", "")
        text = text.replace("127.0.0.1", "api.invalid")  # no proxy is used for the own machine
    plugin.kubeconfig.write_text(text)
    with pytest.raises(CannotConnect, match=f"{source}.*socks5:// is not supported") as raised:
        await connect(ConnectionOptions(str(plugin.kubeconfig)))
    assert "secret" not in str(raised.value)


async def test_paths_are_relative_to_the_kubeconfig(plugin: Plugin) -> None:
    folder = plugin.kubeconfig.parent
    (folder / "token").write_text("secret")
    text = plugin.kubeconfig.read_text().replace("user: {}", "user: {tokenFile: token}")
    plugin.kubeconfig.write_text(text)
    answer = await plugin.run("list")
    assert answer.code == 0, answer.error


async def test_login_plugin_is_heard_and_runs_again_when_its_token_expires(
    plugin: Plugin, capfd: pytest.CaptureFixture[str]
) -> None:
    login = plugin.kubeconfig.with_name("login")
    login.write_text(LOGIN)
    login.chmod(0o755)
    version = "client.authentication.k8s.io/v1"
    user = {"exec": {"apiVersion": version, "command": "./login", "provideClusterInfo": True}}
    text = plugin.kubeconfig.read_text().replace("user: {}", f"user: {json.dumps(user)}")
    plugin.kubeconfig.write_text(text)
    answer = await plugin.run("list")
    assert answer.code == 0, answer.error
    assert "enter ABCD" in capfd.readouterr().err
    asked = login.with_name("login.asked").read_text().splitlines()
    assert len(asked) == 3  # at the start, for the HotUpgrades, and for their workloads
    assert json.loads(asked[0])["spec"]["cluster"]["server"] in text


async def test_certificates_without_key_identifiers_are_accepted(
    plugin: Plugin, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Amazon EKS has such certificates. Python refuses them by default."""
    create = ssl.create_default_context

    def strict(**options: Any) -> ssl.SSLContext:
        context = create(**options)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    monkeypatch.setattr(ssl, "create_default_context", strict)
    api, _ = await connect(ConnectionOptions(str(plugin.kubeconfig)))
    async with api:
        assert not api.rest_client.ssl_context.verify_flags & ssl.VERIFY_X509_STRICT


async def test_netrc_is_not_read(
    plugin: Plugin, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The client refuses a token beside its password."""
    (tmp_path / ".netrc").write_text("default login a password b\n")
    monkeypatch.setenv("HOME", str(tmp_path))
    text = plugin.kubeconfig.read_text().replace("user: {}", "user: {token: t}")
    plugin.kubeconfig.write_text(text)
    answer = await plugin.run("list")
    assert answer.code == 0, answer.error
