"""Logs in as the kubeconfig's user, and again when the credential has changed or expired."""

import asyncio
from contextlib import suppress
from datetime import datetime
from typing import Any

from aiohttp import ClientSession
from kubernetes.aio import client
from kubernetes.aio.config import ConfigException
from kubernetes.aio.config.kube_config import ConfigNode, FileOrData, KubeConfigLoader

from hotupgrade_api import clock
from hotupgrade_kubectl.client.login_plugin import credential
from hotupgrade_kubectl.client.stored_token import stored_token
from hotupgrade_kubectl.command_failed import CommandFailed


class CannotLogIn(CommandFailed):
    """The plugin failed when its credential had expired."""


class Client(client.ApiClient):
    """Renews its login before each request. The library has a hook only for tokens."""

    login: "Loader | None" = None  # None: the pod's account, whose token the library reads again
    _retired: ClientSession | None = None

    async def param_serialize(self, *request: Any, **more: Any) -> Any:
        if self.login is not None:
            await self.login.refresh(self)
        return await super().param_serialize(*request, **more)

    async def show(self, cert_file: str, key_file: str) -> None:
        """Later requests get new connections: the API server checks the certificate of a connection
        again at each request. Those under way keep theirs. Raises OSError."""
        rest = self.rest_client
        rest.ssl_context.load_cert_chain(cert_file, key_file)
        await self._close_retired()
        self._retired, rest.pool_manager = rest.pool_manager, None

    async def close(self) -> None:
        await self._close_retired()
        await super().close()  # type: ignore[no-untyped-call]  # the library has no types

    async def _close_retired(self) -> None:
        if self._retired is not None:
            await self._retired.close()


class Loader(KubeConfigLoader):
    """The library's loader, changed where it does not log in as kubectl does."""

    def __init__(self, config: dict[str, Any], context: str) -> None:
        """context: empty for the current one. Raises ConfigException."""
        if not context and "current-context" not in config:
            raise ConfigException("no context is selected: use --context")
        super().__init__(config, active_context=context or None)  # type: ignore[no-untyped-call]  # the library has no types
        # A context need not have a user, but the library reads its certificate.
        node: Any = ConfigNode
        self._user: Any = self._user or node("user", {})
        self._expires: datetime | None = None
        self._login = asyncio.Lock()

    @property
    def user(self) -> dict[str, Any]:
        """As in the kubeconfig."""
        return dict(self._user.value)

    async def _load_authentication(self) -> None:
        """As in kubectl, a token takes precedence over a plugin. Raises ConfigException."""
        if token := stored_token(self.user, clock.now()):
            self.token = f"Bearer {token}"
        else:
            await super()._load_authentication()  # type: ignore[no-untyped-call]  # the library has no types

    async def load_from_exec_plugin(self) -> bool:
        """Raises ConfigException."""
        cluster: Any = self._cluster
        found = await credential(self._user["exec"], cluster.value)
        if token := found.get("token"):
            self.token = f"Bearer {token}"
        for field, name in (("cert_file", "clientCertificateData"), ("key_file", "clientKeyData")):
            if name in found:
                data: Any = FileOrData  # the library has no types
                written = data(found, None, data_key_name=name, base64_file_content=False)
                setattr(self, field, written.as_file())
        expires = found.get("expirationTimestamp")
        self._expires = datetime.fromisoformat(expires) if expires else None
        return True

    async def refresh(self, api: Client) -> None:
        """Raises CannotLogIn."""
        configuration: Any = api.configuration
        if "tokenFile" in self._user:  # such a token is rotated, for example by a kubelet
            with suppress(ConfigException):  # while the file is replaced, the last token is valid
                await self._load_authentication()
                configuration.api_key["BearerToken"] = self.token
            return
        async with self._login:  # other requests wait for the new credential
            if self._expires is None or clock.now() < self._expires:
                return
            try:
                await self.load_from_exec_plugin()
                # The library has one file for each content.
                if getattr(self, "cert_file", None) != configuration.cert_file:
                    await api.show(self.cert_file, self.key_file)
                    configuration.cert_file = self.cert_file
            except (ConfigException, OSError) as error:
                raise CannotLogIn(f"cannot log in again: {error}") from error
            if hasattr(self, "token"):
                configuration.api_key["BearerToken"] = self.token
