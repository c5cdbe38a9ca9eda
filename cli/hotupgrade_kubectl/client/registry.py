"""Reads the configuration of a container image from its registry. No layer is pulled.

https://github.com/opencontainers/distribution-spec/blob/main/spec.md#pull
https://github.com/opencontainers/image-spec
"""

import hashlib
import itertools
import time
from collections.abc import Iterator, Mapping
from http import HTTPStatus
from pathlib import Path
from typing import Annotated, Any
from urllib.parse import urlsplit

import docker.auth
import docker.errors
import msgspec
import oras.auth
import requests
from requests.adapters import HTTPAdapter

from hotupgrade_api import tls
from hotupgrade_api.image_status import ImageConfig
from hotupgrade_api.json_input import decode
from hotupgrade_kubectl.client.proxy import is_loopback
from hotupgrade_kubectl.client.retry_after import retry_delay_seconds
from hotupgrade_kubectl.command_failed import CommandFailed
from hotupgrade_operator.for_plugin.objects import SIGNALS, repository_of, tag_of

TIMEOUT_SECONDS = 20.0
MAX_MANIFEST_BYTES = 4 << 20  # the specification's limit for a manifest
DOCKER_HUB = "registry-1.docker.io"
MANIFESTS = (
    "application/vnd.oci.image.index.v1+json",
    "application/vnd.oci.image.manifest.v1+json",
    "application/vnd.docker.distribution.manifest.list.v2+json",
    "application/vnd.docker.distribution.manifest.v2+json",
)
# The signal numbers of Linux, whichever system the plugin runs on.
SIGNAL_NUMBERS = {"1": "HUP", "2": "INT", "3": "QUIT", "9": "KILL", "10": "USR1", "12": "USR2"}
SIGNAL_NUMBERS |= {"15": "TERM", "28": "WINCH", "30": "PWR", "37": "RTMIN+3"}
DENIED = (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN)
# Azure's registry, which gives out identity tokens, takes one as the password of this user.
TOKEN_USER = "00000000-0000-0000-0000-000000000000"  # noqa: S105  (no secret)
Digest = Annotated[str, msgspec.Meta(pattern=r"^sha(256|512):[0-9a-f]+\Z")]


class _Platform(msgspec.Struct, frozen=True):
    os: str = ""
    architecture: str = ""


class _Descriptor(msgspec.Struct, frozen=True):
    digest: Digest
    platform: _Platform = _Platform()


class Manifest(msgspec.Struct, frozen=True):
    """Of one image, or an index with one image for each platform."""

    config: _Descriptor | None = None
    manifests: tuple[_Descriptor, ...] = ()

    def for_linux(self, architecture: str) -> str:
        """The digest of the index's image for this architecture, or else for any. Empty: none."""
        linux = [each for each in self.manifests if each.platform.os == "linux"]
        linux.sort(key=lambda each: each.platform.architecture != architecture)
        return linux[0].digest if linux else ""


class _Process(msgspec.Struct, frozen=True, rename="pascal"):
    entrypoint: list[str] | None = None
    cmd: list[str] | None = None
    stop_signal: str | None = None


class Configuration(msgspec.Struct, frozen=True):
    config: _Process | None = None

    def of_image(self, ref: str) -> ImageConfig:
        process = self.config or _Process()
        # `ENTRYPOINT [""]` resets that of the base image.
        entrypoint = [] if process.entrypoint == [""] else process.entrypoint or []
        signal = _signal_name(process.stop_signal or "")
        return ImageConfig(
            ref=ref, entrypoint=entrypoint, cmd=process.cmd or [], stop_signal=signal
        )


def _signal_name(text: str) -> str:
    """Normalizes a STOPSIGNAL, which may be a number or a name without SIG. Returns "" for a signal
    that a HotUpgrade's spec cannot name."""
    name = SIGNAL_NUMBERS.get(text, text).upper().removeprefix("SIG")
    return SIGNALS.get(f"SIG{name}", "")


class CannotReadImage(CommandFailed):
    """The registry cannot be reached, refuses the credentials, or does not have the image."""


class _SystemTrustAdapter(HTTPAdapter):
    """Trusts the system's CAs. requests adds its own CAs, or those of REQUESTS_CA_BUNDLE."""

    def init_poolmanager(self, *arguments: Any, **options: Any) -> None:
        super().init_poolmanager(*arguments, **options, ssl_context=tls.client_context())

    def proxy_manager_for(self, proxy: str, **options: Any) -> Any:
        context = self.poolmanager.connection_pool_kw["ssl_context"]
        return super().proxy_manager_for(proxy, **options, ssl_context=context)


class _Session(requests.Session):
    """Sets a timeout, which oras omits when it requests a token, and retries while the registry is
    busy."""

    def __init__(self) -> None:
        super().__init__()
        self.mount("https://", _SystemTrustAdapter())

    def request(self, *arguments: Any, **options: Any) -> requests.Response:
        for repeats in itertools.count():
            response = super().request(*arguments, **{"timeout": TIMEOUT_SECONDS, **options})
            retry_after = response.headers.get("Retry-After", "")
            if (seconds := retry_delay_seconds(response.status_code, retry_after, repeats)) is None:
                break
            response.close()
            time.sleep(seconds)
        return response


def read_config(image: str, architecture: str, environment: Mapping[str, str]) -> ImageConfig:
    """Reads the image's configuration. Of several platforms, it prefers `architecture`. Raises
    CannotReadImage."""
    name, _, digest = image.partition("@")
    try:
        with _Session() as session:
            repository = _Repository(session, repository_of(name), environment)
            manifest = repository.read("manifests", digest or tag_of(name) or "latest", Manifest)
            if platform := manifest.for_linux(architecture):
                manifest = repository.read("manifests", platform, Manifest)
            if manifest.config is None:
                raise ValueError("it is no image for Linux")
            return repository.read("blobs", manifest.config.digest, Configuration).of_image(image)
    except (OSError, ValueError, docker.errors.DockerException) as error:
        raise CannotReadImage(
            f"cannot read the command of the image {image}: {error}; or name it with --command"
        ) from error


class _Repository:
    def __init__(self, session: _Session, name: str, environment: Mapping[str, str]) -> None:
        self._registry, path = docker.auth.resolve_repository_name(name)
        host = self._registry
        if host == docker.auth.INDEX_NAME:
            host, path = DOCKER_HUB, path if "/" in path else f"library/{path}"
        self._url = f"https://{host}/v2/{path}"
        self._session, self._environment = session, environment
        self._headers = {"Accept": ", ".join(MANIFESTS)}
        session.auth = lambda request: request  # otherwise ~/.netrc replaces our header

    def read[T](self, part: str, reference: str, kind: type[T]) -> T:
        """Raises OSError and ValueError."""
        with self._authorized(f"{part}/{reference}") as response:
            if response.status_code == HTTPStatus.NOT_FOUND:
                raise ValueError(f"{self._registry} does not have it: push it")
            response.raise_for_status()
            body = b""
            for chunk in response.iter_content(1 << 16):
                body += chunk
                if len(body) > MAX_MANIFEST_BYTES:
                    raise ValueError(f"{reference} has more than {MAX_MANIFEST_BYTES >> 20} MiB")
        algorithm, _, wanted = reference.partition(":")
        if wanted and hashlib.new(algorithm, body).hexdigest() != wanted:
            raise ValueError(f"the registry's answer does not have the digest {reference}")
        try:
            return decode(body, kind)
        except msgspec.DecodeError as error:
            raise ValueError(f"cannot read the registry's answer: {error}") from error

    def _authorized(self, path: str) -> requests.Response:
        response = self._get(path)
        if response.status_code != HTTPStatus.UNAUTHORIZED:
            return response
        credentials = find_credentials(self._registry, self._environment)
        is_basic = response.headers.get("WWW-Authenticate", "").lower().startswith("basic")
        if credentials or not is_basic:
            backend = oras.auth.get_auth_backend("basic" if is_basic else "token", self._session)
            if credentials:
                backend.set_basic_auth(*credentials)
            self._headers, _ = backend.authenticate_request(response, self._headers)
            response = self._get(path)
        if response.status_code in DENIED:
            why = (
                "refuses your credentials, or the image does not exist"
                if credentials
                else "needs credentials"
            )
            raise ValueError(f"{self._registry} {why}: run `docker login {self._registry}`")
        return response

    def _get(self, path: str) -> requests.Response:
        """As docker does, it falls back to plain HTTP only for a registry on this machine."""
        try:
            return self._session.get(f"{self._url}/{path}", headers=self._headers, stream=True)
        except requests.exceptions.SSLError:
            url = urlsplit(self._url)
            if url.scheme == "http" or not is_loopback(url.hostname or ""):
                raise
        self._url = url._replace(scheme="http").geturl()
        return self._get(path)


def find_credentials(registry: str, environment: Mapping[str, str]) -> tuple[str, str] | None:
    """User and password for a registry: those of docker, with its credential helpers, or of podman.
    Raises DockerException if a file is invalid or a helper fails."""
    for file in filter(Path.is_file, _credential_files(environment)):
        config = docker.auth.load_config(str(file), credstore_env=dict(environment))
        found = {key.lower(): v for key, v in (config.resolve_authconfig(registry) or {}).items()}
        if found.get("identitytoken"):
            return TOKEN_USER, found["identitytoken"]
        if found.get("username"):
            return found["username"], found["password"]
    return None


def _credential_files(environment: Mapping[str, str]) -> Iterator[Path]:
    """See containers-auth.json(5)."""
    home = Path(environment.get("HOME") or Path.home())
    if file := environment.get("REGISTRY_AUTH_FILE"):
        yield Path(file)
    yield Path(environment.get("DOCKER_CONFIG") or home / ".docker", "config.json")
    if folder := environment.get("XDG_RUNTIME_DIR"):
        yield Path(folder, "containers/auth.json")
    yield Path(environment.get("XDG_CONFIG_HOME") or home / ".config", "containers/auth.json")
