"""Agent, operator and plugin trust the same CAs as kubectl and curl."""

import asyncio
import json
from collections.abc import Awaitable, Callable
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from kubernetes.aio import client

from hotupgrade_agent.fetch.outbound import Outbound
from hotupgrade_api.http_url import HttpUrl
from hotupgrade_api.proxies import Proxies
from hotupgrade_kubectl.client.connection import ConnectionOptions, connect
from hotupgrade_kubectl.client.registry import CannotReadImage, read_config
from hotupgrade_operator.clients.api.configuration import new_client
from hotupgrade_operator.clients.outbound.sender import Sender
from hotupgrade_operator.runtime.allowed_requests import AllowedHosts
from tests.functional.network.tls import chain, served_by_tls


async def download(url: str, ca: Path) -> None:
    trusted = await asyncio.to_thread(ca.read_text)
    async with Outbound(Proxies(), trusted).get(HttpUrl.parse(url), {}):
        pass


async def call(api: client.ApiClient, url: str) -> None:
    async with api:
        await (await api.rest_client.request("GET", url)).read()


async def call_of_operator(url: str, ca: Path) -> None:
    await call(new_client(client.Configuration(host=url, ssl_ca_cert=str(ca))), url)


async def call_of_plugin(url: str, ca: Path) -> None:
    file = ca.with_name("kubeconfig")
    config = {
        "clusters": [{"name": "a", "cluster": {"server": url, "certificate-authority": str(ca)}}],
        "users": [{"name": "a", "user": {}}],
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "current-context": "a",
    }
    file.write_text(json.dumps(config))
    await call((await connect(ConnectionOptions(str(file))))[0], url)


async def notification(url: str, _: Path) -> None:
    sender = Sender(AllowedHosts.parse("127.0.0.1"))
    try:
        await sender.post(url, b"", "text/plain")
    finally:
        await sender.close()


async def registry(url: str, _: Path) -> None:
    with pytest.raises(CannotReadImage) as raised:
        read_config(f"{urlsplit(url).netloc}/web:1", "amd64", {})
    if "it is no image for Linux" not in str(raised.value):  # what the server's answer leads to
        raise raised.value


@pytest.mark.parametrize("ca", ["root", "intermediate", "stranger"])
@pytest.mark.parametrize(
    "ask", [download, call_of_operator, call_of_plugin, notification, registry]
)
async def test_any_ca_of_the_chain_is_enough_and_no_other(
    ask: Callable[[str, Path], Awaitable[None]],
    ca: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    key, (root, intermediate, own) = chain("root", "intermediate", "server")
    known = {
        "root": root,
        "intermediate": intermediate,
        "stranger": chain("root", "intermediate")[1][1],
    }
    trusted, pem, file = tmp_path / "ca.crt", tmp_path / "server.pem", tmp_path / "file"
    trusted.write_bytes(known[ca])
    pem.write_bytes(key + own + intermediate)
    file.write_text("{}")
    if ask in (notification, registry):
        monkeypatch.setenv("SSL_CERT_FILE", str(trusted))
    with served_by_tls(file, pem) as url:
        if ca != "stranger":
            await ask(url, trusted)
            return
        # The registry on loopback is then asked without TLS, and ends the connection.
        with pytest.raises(Exception, match=r"certificate|Connection aborted"):
            await ask(url, trusted)
