"""The token that a kubeconfig's user has without a login: `token`, `tokenFile`, or that of the
auth-provider oidc."""

import json
from base64 import urlsafe_b64decode
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from typing import Any

from kubernetes.aio.config import ConfigException


def stored_token(user: Mapping[str, Any], now: datetime) -> str:
    """Empty if the user logs in another way. Raises ConfigException."""
    token = str(user.get("token", "")).strip()
    if "tokenFile" in user:
        token = _of_file(Path(user["tokenFile"]), token)
    provider = user.get("auth-provider") or {}
    if not token and provider.get("name") == "oidc":
        token = _of_oidc(provider.get("config") or {}, now)
    if not token.isprintable():
        raise ConfigException("the user's token has control characters: must be one line of text")
    return token


def _of_file(file: Path, otherwise: str) -> str:
    """As in kubectl, the file takes precedence if it has a token."""
    try:
        token, why = file.read_text(errors="replace").strip(), "it is empty"
    except OSError as error:
        token, why = "", str(error.strerror)
    if not (token or otherwise):
        raise ConfigException(f"cannot read the tokenFile {file}: {why}")
    return token or otherwise


def _of_oidc(config: Mapping[str, Any], now: datetime) -> str:
    """Does not renew the token. That may use up the refresh token, and the plugin does not write
    the next one to the kubeconfig, so kubectl could no longer log in."""
    token = str(config.get("id-token") or "")
    try:
        claims = json.loads(urlsafe_b64decode(token.split(".")[1] + "=="))  # RFC 7519, section 7.2
        is_valid = "exp" not in claims or now.timestamp() < float(claims["exp"])
    except (IndexError, TypeError, ValueError):
        is_valid = False
    if not is_valid:
        raise ConfigException(
            "the id-token of auth-provider oidc is missing or has expired, and only kubectl renews "
            "it: run `kubectl version` with the same context, and try again"
        )
    return token
