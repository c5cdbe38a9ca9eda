"""Pure: the headers with which a kubeconfig's user acts as another one.

https://kubernetes.io/docs/reference/access-authn-authz/authentication/#user-impersonation
"""

from collections.abc import Mapping
from typing import Any
from urllib.parse import quote

import msgspec
from kubernetes.aio.config import ConfigException


class _As(msgspec.Struct, frozen=True, rename="kebab"):
    user: str = msgspec.field(default="", name="as")
    as_uid: str = ""
    as_groups: list[str] = []
    as_user_extra: dict[str, list[str]] = {}


def impersonation(user: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Names and values; a name may be repeated. Raises ConfigException."""
    try:
        wanted = msgspec.convert(user, _As)
    except msgspec.ValidationError as error:
        raise ConfigException(f"cannot read the user: {error}") from error
    headers = [("Impersonate-Uid", wanted.as_uid)] if wanted.as_uid else []
    headers += [("Impersonate-Group", group) for group in wanted.as_groups]
    for key, values in wanted.as_user_extra.items():
        headers += [(f"Impersonate-Extra-{quote(key, safe='')}", value) for value in values]
    if wanted.user:
        headers.append(("Impersonate-User", wanted.user))
    elif headers:
        raise ConfigException("as-uid, as-groups or as-user-extra is set: must be set with as")
    for name, value in headers:
        if not value.isprintable():
            raise ConfigException(f"{name} would be {value!r}: must be one line of text")
    return headers
