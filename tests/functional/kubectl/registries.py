"""Three real registries with the same images: one is open, one asks for a password, and one for a
token of another server, as Docker Hub and most others do."""

import base64
import hashlib
import json
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from tests.e2e.registry import LOGIN, MANIFEST, Registry, password_login, serving
from tests.functional.launcher_process import free_port

INDEX = "application/vnd.oci.image.index.v1+json"
CONFIG = "application/vnd.oci.image.config.v1+json"


@dataclass
class Tokens:
    anonymous: bool = False  # whether pulls need no login
    busy: int = 0  # how many of the next requests for a token get 429


@dataclass(frozen=True)
class Registries:
    open: Registry
    password: Registry
    token: Registry
    tokens: Tokens

    def push(self, tag: str, **process) -> dict:
        """An image without layers. process: its Entrypoint and Cmd. Returns its descriptor."""
        config = json.dumps({"os": "linux", "config": process}).encode()
        self.open.upload(_described(config, CONFIG)["digest"], config)
        parts = {"mediaType": MANIFEST, "config": _described(config, CONFIG), "layers": []}
        manifest = json.dumps({"schemaVersion": 2, **parts}).encode()
        self.open.push_manifest(tag, manifest)
        return _described(manifest, MANIFEST)

    def push_index(self, tag: str, images: dict[str, dict]) -> None:
        """images: descriptors by OS/ARCHITECTURE."""
        listed = [
            {**each, "platform": dict(zip(("os", "architecture"), name.split("/"), strict=True))}
            for name, each in images.items()
        ]
        index = {"schemaVersion": 2, "mediaType": INDEX, "manifests": listed}
        self.open.push_manifest(tag, json.dumps(index).encode(), INDEX)


@contextmanager
def registries(folder: Path) -> Iterator[Registries]:
    tokens = Tokens()
    with ExitStack() as stack:
        logins = (None, password_login(folder), stack.enter_context(_token_login(folder, tokens)))
        started = [
            stack.enter_context(
                serving(Registry(folder, folder / f"{at}.log", _address()), _address(), login)
            )
            for at, login in enumerate(logins)
        ]
        yield Registries(started[0], started[1], started[2], tokens)


def _address() -> str:
    return f"127.0.0.1:{free_port()}"


def _described(content: bytes, kind: str) -> dict:
    digest = f"sha256:{hashlib.sha256(content).hexdigest()}"
    return {"mediaType": kind, "size": len(content), "digest": digest}


@contextmanager
def _token_login(folder: Path, tokens: Tokens) -> Iterator[dict]:
    """https://distribution.github.io/distribution/spec/auth/jwt/"""
    key, now = rsa.generate_private_key(65537, 2048), datetime.now(UTC)
    name, day = x509.Name.from_rfc4514_string("CN=tokens"), timedelta(days=1)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now - day, now + day)
    certificate = builder.sign(key, hashes.SHA256())
    (folder / "tokens.pem").write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
    chain = [base64.b64encode(certificate.public_bytes(serialization.Encoding.DER)).decode()]

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if tokens.busy:
                tokens.busy -= 1
                self.send_response(429)
                self.send_header("Retry-After", "0")
                self.end_headers()
                return
            may = tokens.anonymous or self.headers["Authorization"] == LOGIN
            access = [{"type": "repository", "name": "web", "actions": ["pull"] if may else []}]
            claims = {"iss": "t", "aud": "r", "exp": int(time.time()) + 600, "access": access}
            parts = ({"alg": "RS256", "typ": "JWT", "x5c": chain}, claims)
            signed = b".".join(_encoded(json.dumps(part).encode()) for part in parts)
            signature = _encoded(key.sign(signed, padding.PKCS1v15(), hashes.SHA256()))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps({"token": (signed + b"." + signature).decode()}).encode())

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        realm, bundle = f"http://127.0.0.1:{server.server_port}/", str(folder / "tokens.pem")
        try:
            yield {
                "token": {"realm": realm, "service": "r", "issuer": "t", "rootcertbundle": bundle}
            }
        finally:
            server.shutdown()


def _encoded(part: bytes) -> bytes:
    return base64.urlsafe_b64encode(part).rstrip(b"=")
