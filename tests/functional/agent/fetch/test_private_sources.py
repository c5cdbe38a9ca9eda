"""Sources that need credentials: the agent reads them from the mounted Secret for each request."""

import hashlib
import os
from base64 import b64encode
from codecs import BOM_UTF8
from pathlib import Path

import pytest

from hotupgrade_agent.fetch.outbound import Outbound
from hotupgrade_agent.fetch.retry import RetryPolicy
from hotupgrade_agent.fetch.staging import stage
from hotupgrade_agent.store import Store
from hotupgrade_agent.upgrade.failure import Failed
from hotupgrade_api.artifact import Artifact, HttpSource, SecretRef, Source
from hotupgrade_api.proxies import Proxies
from tests.functional.agent.mounted_secret import secret
from tests.functional.network.raw_server import answer, serving
from tests.functional.network.tls import served_by_tls, server_pem

FILE = os.urandom(3000)
QUICK = RetryPolicy(tries=3, first_pause_seconds=0.01)
REDIRECT = "302 Found"


async def fetched(folder: Path, url: str, proxies: Proxies | None = None) -> str:
    """`staged`, or the reason of the failure and its message."""
    artifact = Artifact(
        source=Source(http=HttpSource(url=url)),
        sha256=hashlib.sha256(FILE).hexdigest(),
        secret_ref=SecretRef(name="login"),
    )
    outbound = Outbound(proxies or Proxies(), secrets=folder / "secrets")
    try:
        await stage(artifact, Store(folder / "store", 1 << 30), QUICK, outbound)
    except Failed as error:
        return f"{error.reason}: {error}"
    return "staged"


async def test_credentials_are_sent_to_their_own_server_only(tmp_path: Path) -> None:
    secret(tmp_path, username="me", password="a:b\n", headers="X-Token: t0k\n\naccept: text/x\n")
    async with serving(lambda _: answer(FILE)) as other:
        there = answer(b"", f"Location: {other.url}/file", status=REDIRECT)
        turns = iter([answer(b"", "Location: /here", status=REDIRECT), there])
        async with serving(lambda _: next(turns)) as source:
            assert await fetched(tmp_path, f"{source.url}/file") == "staged"
    login = f"Basic {b64encode(b'me:a:b').decode()}"
    assert source.headers("Authorization") == [login] * 2
    assert source.headers("X-Token") == ["t0k"] * 2
    assert source.headers("accept") == ["text/x"] * 2
    assert source.headers("Accept") == [""] * 2
    assert (other.headers("Authorization"), other.headers("X-Token")) == ([""], [""])
    assert other.headers("Accept") == ["*/*"]


async def test_secret_that_changes_is_read_again(tmp_path: Path) -> None:
    secret(tmp_path, headers="Authorization: Bearer old")

    def rotating(head: bytes) -> bytes:
        if b"Bearer new" in head:
            return answer(FILE)
        secret(tmp_path, headers="Authorization: Bearer new")
        return answer(b"", status="503 Service Unavailable")

    async with serving(rotating) as source:
        assert await fetched(tmp_path, f"{source.url}/file") == "staged"


async def test_client_certificate_and_private_ca_are_used(tmp_path: Path) -> None:
    file, server, client = tmp_path / "file", tmp_path / "server.pem", tmp_path / "client.pem"
    file.write_bytes(FILE)
    server.write_bytes(server_pem())
    client.write_bytes(pem := server_pem())
    key, _, certificate = pem.partition(b"-----BEGIN CERTIFICATE")
    with served_by_tls(file, server, clients=client) as url:
        secret(tmp_path, headers="X: y")
        assert "certificate verify failed" in await fetched(tmp_path, url)
        secret(tmp_path, ca_crt=server.read_bytes())
        assert (await fetched(tmp_path, url)).startswith("FetchFailed")
        secret(tmp_path, tls_crt=b"-----BEGIN CERTIFICATE" + certificate, tls_key=key)
        assert await fetched(tmp_path, url) == "staged"


async def test_files_of_any_editor_are_read(tmp_path: Path) -> None:
    file, server = tmp_path / "file", tmp_path / "server.pem"
    file.write_bytes(FILE)
    server.write_bytes(pem := server_pem())
    saved = pem.replace(b"\n", b"\r\n")
    key, begin, rest = saved.partition(b"-----BEGIN CERTIFICATE")
    certificate = BOM_UTF8 + begin + rest
    secret(
        tmp_path,
        ca_crt=certificate + "# Müller".encode("latin-1"),
        tls_crt=certificate,
        tls_key=BOM_UTF8 + key,
        headers=BOM_UTF8 + b"X: y\r\n",
    )
    with served_by_tls(file, server, clients=server) as url:
        assert await fetched(tmp_path, url) == "staged"


async def test_pod_without_the_secret_says_what_to_do(tmp_path: Path) -> None:
    url = "http://127.0.0.1:1/file"
    assert (await fetched(tmp_path, url)).startswith("NotHotCapable: cannot fetch: the pod was")
    secret(tmp_path)
    said = await fetched(tmp_path, url)
    assert "tried 3 times: Secret login does not exist, or is empty: create it" in said


@pytest.mark.parametrize(
    ("values", "why"),
    [
        ({"headers": "Token s3cret"}, "headers of the Secret, line 1: must be NAME: VALUE"),
        ({"headers": "X: y\nrange: s3cret"}, "headers of the Secret has range, which hotupgrade"),
        ({"username": "u:s3cret"}, "username of the Secret has a colon"),
        ({"password": b"\xffs3cret"}, "password of the Secret is not text"),
        ({"password": "p", "headers": "authorization: s3cret"}, "must have one of them"),
        ({"tls_key": "s3cret"}, "has tls.key without tls.crt"),
        ({"tls_key": "-ENCRYPTED s3cret", "tls_crt": "s3cret"}, "tls.key of the Secret has a pass"),
        ({"tls_key": "s3cret", "tls_crt": "s3cret"}, "must be a certificate and its key"),
        ({"ca_crt": "s3cret"}, "cannot use the CA of secretRef: must be PEM"),
    ],
)
async def test_wrong_secret_is_described_without_its_values(
    values: dict[str, str | bytes], why: str, tmp_path: Path
) -> None:
    secret(tmp_path, **values)
    said = await fetched(tmp_path, "https://127.0.0.1:1/file")
    assert said.startswith("FetchFailed: cannot fetch https://127.0.0.1:1/file: ")
    assert why in said
    assert "s3cret" not in said
