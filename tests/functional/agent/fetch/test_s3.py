"""Artifacts in buckets of a real S3 server, with credentials of a Secret or of the pod."""

import asyncio
import hashlib
import json
import os
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from hotupgrade_agent.fetch.outbound import Outbound
from hotupgrade_agent.fetch.retry import RetryPolicy
from hotupgrade_agent.fetch.staging import stage
from hotupgrade_agent.store import Store
from hotupgrade_agent.upgrade.failure import Failed
from hotupgrade_api.artifact import Artifact, S3Source, SecretRef, Source
from hotupgrade_api.proxies import Proxies
from tests.functional.agent.agent_process import Pod
from tests.functional.agent.fetch.s3_server import (
    ACCESS_KEY,
    BUCKET,
    CREDENTIALS,
    SECRET_KEY,
    s3_server,
)
from tests.functional.agent.mounted_secret import secret
from tests.functional.launcher_process import free_port, go_server, listens, until, versions
from tests.functional.network.raw_server import answer, serving

FILE = os.urandom(3_000_000)
KEYS = ("web", "a b/c+d@2.bin", "ü/ß=1&x", "~a*b'(c)%41")
QUICK = RetryPolicy(tries=4, first_pause_seconds=0.01)


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with s3_server(tmp_path_factory.mktemp("s3"), dict.fromkeys(KEYS, FILE)) as address:
        yield address


async def fetched(folder: Path, address: str, key: str = "web", private: bool = True) -> str:
    """`staged`, or the reason of the failure and its message."""
    source = S3Source(endpoint=f"http://{address}", bucket=BUCKET, key=key)
    artifact = Artifact(
        source=Source(s3=source),
        sha256=hashlib.sha256(FILE).hexdigest(),
        secret_ref=SecretRef(name="login") if private else None,
    )
    outbound = Outbound(Proxies(), secrets=folder / "secrets")
    try:
        await stage(artifact, Store(folder / "store", 1 << 30), QUICK, outbound)
    except Failed as error:
        return f"{error.reason}: {error}"
    return "staged"


@pytest.mark.parametrize("key", KEYS)
async def test_object_is_fetched_whatever_its_name_is(
    key: str, server: str, tmp_path: Path
) -> None:
    secret(tmp_path, **CREDENTIALS)
    assert await fetched(tmp_path, server, key) == "staged"


@pytest.mark.parametrize(
    ("changes", "why"),
    [
        ({"AWS_SECRET_ACCESS_KEY": "wrong"}, "403 Forbidden: SignatureDoesNotMatch"),
        ({"AWS_REGION": "us-east-1"}, "400 Bad Request: AuthorizationHeaderMalformed"),
        (
            {"AWS_SESSION_TOKEN": f"{SECRET_KEY}\n1"},
            "with a line end in it: 'x-amz-security-token'",
        ),
        ({"AWS_SECRET_ACCESS_KEY": ""}, "has AWS_ACCESS_KEY_ID without AWS_SECRET_ACCESS_KEY"),
        (
            {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""},
            "there are no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
        ),
    ],
)
async def test_refusal_has_its_cause(
    changes: dict[str, str], why: str, server: str, tmp_path: Path
) -> None:
    secret(tmp_path, **{**CREDENTIALS, **changes})
    said = await fetched(tmp_path, server)
    assert said.startswith(f"FetchFailed: cannot fetch http://{server}/{BUCKET}/web: ")
    assert why in said
    assert SECRET_KEY not in said


async def test_missing_object_is_named(server: str, tmp_path: Path) -> None:
    secret(tmp_path, **CREDENTIALS)
    assert (await fetched(tmp_path, server, "no")).endswith("/no: 404 Not Found: NoSuchKey")


@asynccontextmanager
async def cut_once(server: str, after: int) -> AsyncIterator[tuple[str, list[bytes]]]:
    """Passes connections on to the server, and cuts the first one after so many bytes. Yields its
    own address, and the heads of the requests."""
    heads: list[bytes] = []

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        host, _, port = server.partition(":")
        source, sink = await asyncio.open_connection(host, int(port))
        heads.append(await reader.readuntil(b"\r\n\r\n"))
        sink.write(heads[-1])
        left = after if len(heads) == 1 else len(FILE) * 2
        while left > 0 and (data := await source.read(min(left, 65536))):
            writer.write(data)
            await writer.drain()
            left -= len(data)
        writer.close()
        sink.close()

    relay = await asyncio.start_server(serve, "127.0.0.1", 0)
    async with relay:
        yield f"127.0.0.1:{relay.sockets[0].getsockname()[1]}", heads


async def test_only_the_rest_is_fetched_after_a_broken_connection(
    server: str, tmp_path: Path
) -> None:
    secret(tmp_path, **CREDENTIALS)
    async with cut_once(server, after=1_000_000) as (address, heads):
        assert await fetched(tmp_path, address) == "staged"
    assert [b"Range: bytes=" in head for head in heads] == [False, True]


async def test_pod_identity_of_eks_gives_credentials(
    server: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    token = tmp_path / "token"
    token.write_text("a token\n")
    found = {"AccessKeyId": ACCESS_KEY, "SecretAccessKey": SECRET_KEY, "Token": ""}
    monkeypatch.setenv("AWS_REGION", CREDENTIALS["AWS_REGION"])
    monkeypatch.setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", str(token))
    async with serving(lambda _: answer(json.dumps(found).encode())) as node:
        monkeypatch.setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", f"{node.url}/v1/credentials")
        assert await fetched(tmp_path, server, private=False) == "staged"
    assert node.headers("Authorization") == ["a token"]


async def test_role_of_the_service_account_gives_credentials(
    server: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    token = tmp_path / "token"
    token.write_text("a.b+c")
    said = (
        "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"
        f"<AccessKeyId>{ACCESS_KEY}</AccessKeyId>\n<SecretAccessKey>{SECRET_KEY}</SecretAccessKey>"
        "</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"
    )
    refused = b"<ErrorResponse><Error><Code>ExpiredTokenException</Code></Error></ErrorResponse>"
    throttled = refused.replace(b"ExpiredTokenException", b"Throttling")  # it is tried again
    answers = [
        answer(refused, "Content-Type: text/xml", status="400 Bad Request"),
        answer(throttled, "Content-Type: text/xml", status="400 Bad Request"),
        answer(said.encode()),
    ]
    monkeypatch.setenv("AWS_REGION", CREDENTIALS["AWS_REGION"])
    monkeypatch.setenv("AWS_ROLE_ARN", "arn:aws:iam::1:role/web")
    monkeypatch.setenv("AWS_WEB_IDENTITY_TOKEN_FILE", str(token))
    async with serving(lambda _: answers.pop(0)) as sts:
        monkeypatch.setenv("AWS_ENDPOINT_URL_STS", sts.url)
        why = await fetched(tmp_path, server, private=False)
        assert why.endswith(f"{sts.url}/ answered 400 Bad Request: ExpiredTokenException")
        assert await fetched(tmp_path, server, private=False) == "staged"
    assert "WebIdentityToken=a.b%2Bc" in sts.targets[0]


def test_pod_runs_a_program_from_a_bucket(tmp_path: Path) -> None:
    port, file = free_port(), go_server("v2")
    secrets = secret(tmp_path, **CREDENTIALS)
    app = [str(go_server("v1")), f"127.0.0.1:{port}"]
    with (
        s3_server(tmp_path, {"web": file.read_bytes()}) as address,
        Pod(tmp_path, app, env={"HOTUPGRADE_SECRET_DIR": str(secrets)}) as pod,
    ):
        until("the server listens", lambda: listens("127.0.0.1", port))
        artifact = {
            "source": {"s3": {"endpoint": f"http://{address}", "bucket": BUCKET, "key": "web"}},
            "sha256": hashlib.sha256(file.read_bytes()).hexdigest(),
            "secretRef": {"name": "login"},
        }
        pod.upgrade("r2", "", file, artifact=artifact)
        progress = pod.finished("u-r2")
        assert progress["state"] == "committed", progress
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}
