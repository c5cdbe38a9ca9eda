"""The operator's Secret: what is in force goes back where somebody deleted or broke it."""

import asyncio
import base64
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime

import pytest
from kubernetes.aio import client

from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.clients.certs.certificates import renew
from hotupgrade_operator.clients.certs.rotation import CertificateRotation, UnusableSecret
from hotupgrade_operator.clients.certs.store import CertificateStore
from tests.functional.operator.operator_parts import embedded_api, settings, until

NAME = "hotupgrade-ca"


@asynccontextmanager
async def started() -> AsyncIterator[tuple[ApiServer, CertificateRotation, client.ApiClient]]:
    async with embedded_api() as (server, api):
        trust = replica(api)
        await trust.refresh()
        yield server, trust, api


def replica(api: client.ApiClient) -> CertificateRotation:
    return CertificateRotation(CertificateStore(api), settings(), lambda: datetime.now(UTC))


def ca_in(server: ApiServer) -> bytes:
    secret = server.get("secrets", "system", NAME)
    assert secret is not None
    return base64.b64decode(secret["data"]["ca.crt"])


async def change(server: ApiServer, key: str, value: str | None) -> None:
    secret = server.get("secrets", "system", NAME)
    assert secret is not None
    data = {k: v for k, v in {**secret["data"], key: value}.items() if v is not None}
    await server.put(kind_of("secrets"), "system", {**secret, "data": data})


async def test_deleted_secret_is_written_back_without_new_certificates() -> None:
    async with started() as (server, trust, api):
        before = trust.identity
        await client.CoreV1Api(api).delete_namespaced_secret(NAME, "system")
        assert server.get("secrets", "system", NAME) is None
        await trust.refresh()
        assert trust.identity == before
        assert ca_in(server) == before.ca


NONSENSE = base64.b64encode(b"nonsense").decode()


@pytest.mark.parametrize(
    ("key", "value"), [("ca.crt", None), ("ca.crt", NONSENSE), ("next-ca.crt", NONSENSE)]
)
async def test_broken_secret_is_repaired_by_a_running_operator_and_refused_by_a_starting_one(
    key: str, value: str | None
) -> None:
    async with started() as (server, trust, api):
        before = trust.identity
        await change(server, key, value)
        with pytest.raises(UnusableSecret, match="no running agent trusts"):
            await replica(api).refresh()
        await trust.refresh()
        assert trust.identity == before
        assert ca_in(server) == before.ca


async def test_identity_that_another_replica_wrote_is_taken_over() -> None:
    async with started() as (_, trust, api):
        other = replica(api)
        await other.refresh()
        assert other.identity == trust.identity


async def test_deleted_secret_is_restored_at_once() -> None:
    async with started() as (server, trust, api):
        run = asyncio.create_task(trust.run())
        try:
            for _ in range(2):
                await client.CoreV1Api(api).delete_namespaced_secret(NAME, "system")
                await until(lambda: server.get("secrets", "system", NAME) is not None)
                assert ca_in(server) == trust.identity.ca
        finally:
            run.cancel()
            await asyncio.gather(run, return_exceptions=True)


@pytest.mark.parametrize("key", ["ca.key", "next-ca.key", "tls.key", "webhook.key", "bundle.crt"])
@pytest.mark.parametrize("value", ["nonsense", "of another CA"])
async def test_unusable_key_or_bundle_does_not_replace_the_one_in_force(
    key: str, value: str
) -> None:
    """A backup tool may have masked the keys, or restored only some of them."""
    other = renew(None, datetime.now(UTC), ["operator"]).secret_data()[key]
    async with started() as (server, trust, api):
        before = trust.identity
        await change(
            server, key, NONSENSE if value == "nonsense" else base64.b64encode(other).decode()
        )
        with pytest.raises(UnusableSecret, match=key):
            await replica(api).refresh()
        await trust.refresh()
        restored = replica(api)
        await restored.refresh()
        assert trust.identity == restored.identity == before
