"""The user's login for a registry: that of docker, with its credential helpers, or of podman."""

from collections.abc import Iterator, Mapping
from pathlib import Path

import docker.auth

# Azure's registry, which gives out identity tokens, takes one as the password of this user.
TOKEN_USER = "00000000-0000-0000-0000-000000000000"  # noqa: S105  (no secret)


def find_login(registry: str, environment: Mapping[str, str]) -> tuple[str, str] | None:
    """User and password. Raises DockerException if a file is invalid or a helper fails."""
    for file in filter(Path.is_file, _files(environment)):
        config = docker.auth.load_config(str(file), credstore_env=dict(environment))
        found = {key.lower(): v for key, v in (config.resolve_authconfig(registry) or {}).items()}
        if found.get("identitytoken"):
            return TOKEN_USER, found["identitytoken"]
        if found.get("username"):
            return found["username"], found["password"]
    return None


def _files(environment: Mapping[str, str]) -> Iterator[Path]:
    """See containers-auth.json(5)."""
    home = Path(environment.get("HOME") or Path.home())
    if file := environment.get("REGISTRY_AUTH_FILE"):
        yield Path(file)
    yield Path(environment.get("DOCKER_CONFIG") or home / ".docker", "config.json")
    if folder := environment.get("XDG_RUNTIME_DIR"):
        yield Path(folder, "containers/auth.json")
    yield Path(environment.get("XDG_CONFIG_HOME") or home / ".config", "containers/auth.json")
