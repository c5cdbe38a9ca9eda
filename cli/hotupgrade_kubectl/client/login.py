"""Logs in as the kubeconfig's user, and again when the token has changed or expired."""

import asyncio
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

from kubernetes.aio.config import ConfigException
from kubernetes.aio.config.kube_config import ConfigNode, FileOrData, KubeConfigLoader

from hotupgrade_kubectl.client.login_plugin import credential
from hotupgrade_kubectl.client.stored_token import stored_token
from hotupgrade_kubectl.command_failed import CommandFailed


class CannotLogIn(CommandFailed):
    """The plugin failed when its token had expired."""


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
        if token := stored_token(self.user, datetime.now(UTC)):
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
        self._expires = datetime.fromisoformat(expires) if token and expires else None
        return True

    async def refresh(self, configuration: Any) -> None:
        """The client calls it before each request. Raises CannotLogIn."""
        if "tokenFile" in self._user:  # such a token is rotated, for example by a kubelet
            with suppress(ConfigException):  # while the file is replaced, the last token is valid
                await self._load_authentication()
                configuration.api_key["BearerToken"] = self.token
            return
        async with self._login:  # other requests wait for the new token
            if self._expires is None or datetime.now(UTC) < self._expires:
                return
            try:
                await self.load_from_exec_plugin()
            except ConfigException as error:
                raise CannotLogIn(f"cannot log in again: {error}") from error
            configuration.api_key["BearerToken"] = self.token
