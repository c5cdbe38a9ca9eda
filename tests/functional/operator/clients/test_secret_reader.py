"""Reading a user's Secret from the embedded API server."""

import pytest

from hotupgrade_operator.clients.kinds.secret_reader import (
    CACHE_SECONDS,
    MAX_BYTES,
    Secret,
    SecretError,
    SecretReader,
)
from tests.functional.operator.operator_parts import Trouble, embedded_api, put_secret

OWN = ("system", "hotupgrade-ca")


async def test_new_value_is_read_after_the_cache_time() -> None:
    now = 0.0
    async with embedded_api() as (server, api):
        reader = SecretReader(api, OWN, lambda: now)
        await put_secret(server, "app", "login", token=b"first\r\n")
        assert (await reader.read("app", "login")).text("token") == "first"
        await put_secret(server, "app", "login", token=b"\xef\xbb\xbfsecond")
        assert (await reader.read("app", "login")).text("token") == "first"
        now += CACHE_SECONDS
        secret = await reader.read("app", "login")
    assert (secret.text("token"), secret.text("other")) == ("second", "")
    assert "second" not in repr(secret)


@pytest.mark.parametrize(
    ("key", "why"),
    [
        (("other", "large"), "does not exist in the namespace other"),
        (("app", "large"), f"must have {MAX_BYTES} bytes at most"),
        (OWN, "has the operator's keys"),
    ],
)
async def test_secret_that_cannot_be_used(key, why) -> None:
    async with embedded_api() as (server, api):
        await put_secret(server, "app", "large", token=b"x" * (MAX_BYTES + 1))
        await put_secret(server, *OWN, token=b"x")
        with pytest.raises(SecretError, match=why):
            await SecretReader(api, OWN).read(*key)


async def test_refusal_has_the_commands_that_grant_the_right() -> None:
    async with embedded_api(Trouble(failing={"secrets": [403]})) as (_, api):
        with pytest.raises(SecretError) as caught:
            await SecretReader(api, OWN).read("app", "login")
    assert "--verb=get --resource=secrets --resource-name=login" in str(caught.value)
    assert "kubectl -n app create rolebinding" in str(caught.value)


def test_value_that_is_no_text_is_not_quoted() -> None:
    with pytest.raises(SecretError, match=r"^token of the Secret login must be text in UTF-8$"):
        Secret("login", {"token": b"\xffs3cret"}).text("token")
