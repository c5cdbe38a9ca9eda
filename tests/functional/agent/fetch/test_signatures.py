"""Signed artifacts: without a signature by the key in the Secret, the file is not fetched."""

import base64
import hashlib
import json
import os
from collections.abc import Mapping
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from msgspec.structs import replace

from hotupgrade_agent.fetch.outbound import Outbound
from hotupgrade_agent.fetch.retry import RetryPolicy
from hotupgrade_agent.fetch.staging import stage
from hotupgrade_agent.store import Store
from hotupgrade_agent.upgrade.failure import Failed
from hotupgrade_api.artifact import (
    Artifact,
    ArtifactFormat,
    CosignSignature,
    HttpSource,
    SecretRef,
    Signature,
    Source,
)
from hotupgrade_api.launcher_commands import Program
from hotupgrade_api.proxies import Proxies
from hotupgrade_api.revision import revision_of
from hotupgrade_api.store_records import RevisionRecord
from tests.functional.agent.mounted_secret import secret
from tests.functional.network.raw_server import RawServer, answer, serving

FILE = os.urandom(3000)
QUICK = RetryPolicy(tries=2, first_pause_seconds=0.01)
KEY, OTHER = ec.generate_private_key(ec.SECP256R1()), ec.generate_private_key(ec.SECP256R1())
PublicKey = ec.EllipticCurvePublicKey | rsa.RSAPublicKey


def pem(key: PublicKey) -> bytes:
    return key.public_bytes(
        serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo
    )


def signed(file: bytes = FILE, key: ec.EllipticCurvePrivateKey = KEY) -> str:
    return base64.b64encode(key.sign(file, ec.ECDSA(hashes.SHA256()))).decode()


def bundle(signature: str) -> bytes:
    digest = base64.b64encode(hashlib.sha256(FILE).digest()).decode()
    message = {"messageDigest": {"algorithm": "SHA2_256", "digest": digest}}
    material = {"publicKey": {"hint": "x"}, "tlogEntries": []}
    media = "application/vnd.dev.sigstore.bundle.v0.3+json"
    content = {"messageSignature": {**message, "signature": signature}}
    return json.dumps({"mediaType": media, "verificationMaterial": material, **content}).encode()


def artifact(url: str, key: str = "cosign.pub") -> Artifact:
    return Artifact(
        source=Source(http=HttpSource(url=f"{url}/web?token=t")),
        sha256=hashlib.sha256(FILE).hexdigest(),
        secret_ref=SecretRef(name="login"),
        signature=Signature(cosign=CosignSignature(key=key)),
    )


async def fetched(
    folder: Path, files: Mapping[str, bytes], key: str = "cosign.pub"
) -> tuple[str, RawServer]:
    """`staged`, or the reason of the failure and its message."""

    def serve(head: bytes) -> bytes:
        path = head.split(b" ")[1].decode()
        known = {"/web?token=t": FILE, **{f"/web{name}?token=t": f for name, f in files.items()}}
        return answer(known[path]) if path in known else answer(b"", status="404 Not Found")

    async with serving(serve) as server:
        outbound = Outbound(Proxies(), secrets=folder / "secrets")
        try:
            await stage(artifact(server.url, key), Store(folder / "s", 1 << 30), QUICK, outbound)
        except Failed as error:
            return f"{error.reason}: {error}".replace(server.url, "URL"), server
    return "staged", server


@pytest.mark.parametrize(
    "files",
    [
        {".sig": signed().encode()},
        {".sig": signed().encode() + b"\n"},
        {".sigstore.json": bundle(signed())},
        {".sig": json.dumps({"base64Signature": signed(), "rekorBundle": None}).encode()},
    ],
    ids=["--output-signature", "standard output", "--bundle", "--bundle of cosign 2"],
)
async def test_file_with_a_signature_by_the_key_is_staged(
    files: dict[str, bytes], tmp_path: Path
) -> None:
    secret(tmp_path, cosign_pub=pem(KEY.public_key()))
    assert (await fetched(tmp_path, files))[0] == "staged"


@pytest.mark.parametrize(
    ("signature", "why"),
    [
        (signed(b"another file"), "URL/web.sig, key cosign.pub: the signature is not one of this"),
        (signed(key=OTHER), "the signature is not one of this file by this key"),
        ("AAAA", "the signature is not one of this file by this key"),
        ("<key>", "cannot read URL/web.sig: "),
        ('{"dsseEnvelope": {}}', "cannot read URL/web.sig: it has no signature of a file"),
        ('{"messageSignature": 7}', "cannot read URL/web.sig: Expected `object`"),
        (
            None,
            "there is no signature at URL/web.sigstore.json: 404 Not Found or URL/web.sig: 404 Not",
        ),
    ],
    ids=["other file", "other key", "garbage", "text", "attestation", "other JSON", "none"],
)
async def test_file_without_such_a_signature_is_not_even_fetched(
    signature: str | None, why: str, tmp_path: Path
) -> None:
    secret(tmp_path, cosign_pub=pem(KEY.public_key()))
    files = {} if signature is None else {".sig": signature.encode()}
    said, server = await fetched(tmp_path, files)
    assert said.startswith("VerificationFailed: cannot verify URL/web: ")
    assert why in said
    assert "/web?token=t" not in server.targets


@pytest.mark.parametrize(
    ("name", "value", "why"),
    [
        ("cosign_pub", b"no key", "must be a public key for ECDSA P-256 as PEM"),
        ("cosign_pub", pem(rsa.generate_private_key(65537, 2048).public_key()), "for ECDSA P-256"),
        ("other_pub", b"-", "Secret login has no key cosign.pub"),
    ],
    ids=["no key", "RSA", "other name"],
)
async def test_wrong_key_is_described(name: str, value: bytes, why: str, tmp_path: Path) -> None:
    secret(tmp_path, **{name: value})
    said, _ = await fetched(tmp_path, {".sig": signed().encode()})
    assert said.startswith("VerificationFailed: ")
    assert why in said


async def test_file_that_was_staged_unsigned_is_checked_and_a_checked_one_is_not_again(
    tmp_path: Path,
) -> None:
    secret(tmp_path, cosign_pub=pem(KEY.public_key()))
    store, wanted = Store(tmp_path / "s", 1 << 30), artifact("http://127.0.0.1:1")
    outbound = Outbound(Proxies(), secrets=tmp_path / "secrets")
    async with serving(lambda _: answer(FILE)) as server:
        await stage(replace(artifact(server.url), signature=None), store, QUICK, outbound)
    with pytest.raises(Failed, match=r"web\.sigstore\.json"):
        await stage(wanted, store, QUICK, outbound)
    # The agent writes this record after it has staged a revision.
    program = Program(file="", sha256="", replaces="")
    record = RevisionRecord(revision=revision_of(wanted), program=program, artifact=wanted)
    store.write_revision(record)
    assert (await stage(wanted, store, QUICK, outbound)).sha256 == wanted.sha256


async def test_archive_that_was_staged_unsigned_is_checked(tmp_path: Path) -> None:
    secret(tmp_path, cosign_pub=pem(KEY.public_key()))
    store = Store(tmp_path / "s", 1 << 30)
    outbound = Outbound(Proxies(), secrets=tmp_path / "secrets")
    wanted = replace(artifact("http://127.0.0.1:1"), format=ArtifactFormat.TAR_GZ)
    unsigned = replace(wanted, signature=None)
    (store.root / "unpacked").write_bytes(b"")
    program = Program(file="unpacked", sha256=hashlib.sha256(b"").hexdigest(), replaces="")
    record = RevisionRecord(revision=revision_of(unsigned), program=program, artifact=unsigned)
    store.write_revision(record)
    assert await stage(unsigned, store, QUICK, outbound) == program
    with pytest.raises(Failed, match=r"web\.sigstore\.json"):
        await stage(wanted, store, QUICK, outbound)


async def test_page_in_place_of_a_signature_is_no_sign_of_an_attack(tmp_path: Path) -> None:
    secret(tmp_path, cosign_pub=pem(KEY.public_key()))
    page = b"<html><title>Sign in</title>"
    said, _ = await fetched(tmp_path, {".sigstore.json": page, ".sig": page})
    assert said.startswith("FetchFailed: cannot fetch URL/web.sig: in place of the file")
    said, _ = await fetched(tmp_path, {".sigstore.json": page, ".sig": signed().encode()})
    assert said == "staged"


async def test_stored_signature_needs_no_server_and_is_verified_again(tmp_path: Path) -> None:
    secret(tmp_path, cosign_pub=pem(KEY.public_key()))
    signature = signed().encode()
    await fetched(tmp_path, {".sig": signature})
    store, sha256 = Store(tmp_path / "s", 1 << 30), hashlib.sha256(FILE).hexdigest()
    assert store.signature(sha256) == signature
    assert store.downloaded(sha256) == store.blob(sha256, "program")
    said, server = await fetched(tmp_path, {})
    assert (said, server.targets) == ("staged", [])
    store.write_signature(sha256, signed(key=OTHER).encode())
    assert (await fetched(tmp_path, {}))[0].startswith("VerificationFailed: ")
