"""The demo's program behind a URL, for HotUpgrades that do not follow an image."""

import hashlib
from typing import Any

from hotupgrade_demo import app
from tests.functional.network.raw_server import answer


def program(head: bytes) -> bytes:
    """Answers a request for /VERSION."""
    version = head.split(b" ")[1].decode().lstrip("/")
    return answer(app.text(version).encode())


def artifact(url: str, version: str) -> dict[str, Any]:
    """url: of the server."""
    return {
        "version": version,
        "source": {"http": {"url": f"{url}/{version}"}},
        "sha256": hashlib.sha256(app.text(version).encode()).hexdigest(),
        "replaces": "server.py",
    }


async def quiet(_: str) -> None:
    pass
