"""The headers and certificates for a server, from the spec and from its Secret."""

import asyncio
import re
import ssl
from functools import lru_cache

from hotupgrade_api import http_secret, tls
from hotupgrade_api.analysis import AnalysisWebhook, Prometheus
from hotupgrade_api.http_secret import CA, CERTIFICATE, HEADERS, KEY, PASSWORD, USERNAME, Values
from hotupgrade_operator.clients.kinds.secret_reader import Secret, SecretError, SecretReader
from hotupgrade_operator.clients.outbound.sender import Access
from hotupgrade_operator.runtime.allowed_requests import OWN_HEADERS

TOKEN = "token"  # noqa: S105  (a key)
# OpenShift puts the CA of its Services, such as thanos-querier, into a ServiceAccount's Secret.
CA_KEYS = (CA, "service-ca.crt")
KEYS = (TOKEN, USERNAME, PASSWORD, HEADERS, CERTIFICATE, KEY, *CA_KEYS)


async def access_to(
    server: Prometheus | AnalysisWebhook, namespace: str, secrets: SecretReader
) -> Access:
    """A header of the Secret replaces one of the spec. Raises SecretError."""
    if server.secret_ref is None:
        return Access(server.headers)
    secret = await secrets.read(namespace, server.secret_ref.name)
    if not any(key in http_secret.non_empty_values(secret.data) for key in KEYS):
        why = f"it has no known key: must have some of {', '.join(KEYS)}"
        raise SecretError(f"cannot use the Secret {secret.name}: {why}")
    access = await access_of(secret)
    taken = {name.lower() for name in access.headers}
    others = {name: value for name, value in server.headers.items() if name.lower() not in taken}
    return Access({**others, **access.headers}, access.tls)


async def access_of(secret: Secret) -> Access:
    """Raises SecretError."""
    values = http_secret.non_empty_values(secret.data)
    try:
        headers = _headers(values)
        authorities = tuple(http_secret.ca_bundle(values, key) for key in CA_KEYS)
        certificate = http_secret.client_certificate(values)
        # Loading a large CA bundle takes a tenth of a second, so it runs in a thread.
        return Access(headers, await asyncio.to_thread(_context, authorities, certificate))
    except ValueError as error:
        raise SecretError(f"cannot use the Secret {secret.name}: {error}") from None


def _headers(secret: Values) -> dict[str, str]:
    headers = http_secret.headers_of(secret, OWN_HEADERS)
    if token := http_secret.text_of(secret, TOKEN).strip():
        if any(name.lower() == "authorization" for name in headers):
            raise ValueError(f"it has {TOKEN} and other credentials: must have one of them")
        if not re.fullmatch(r"[!-~]+", token):
            raise ValueError(f"{TOKEN} must be one word in ASCII, without `Bearer`")
        headers["Authorization"] = f"Bearer {token}"
    return headers


@lru_cache(maxsize=16)
def _context(authorities: tuple[str, ...], certificate: bytes) -> ssl.SSLContext | None:
    """Trusts only the Secret's CAs, if it has any. Raises ValueError."""
    if not any(authorities) and not certificate:
        return None
    context = tls.client_context(with_system_cas=not any(authorities))
    for key, pem in zip(CA_KEYS, authorities, strict=True):
        try:
            if found := tls.certificates(pem):
                context.load_verify_locations(cadata=found)
        except ValueError as error:
            raise ValueError(f"{key} {error}") from None
    try:
        if certificate:
            tls.load_key_pair(context, certificate)
    except ssl.SSLError:
        raise ValueError(f"{CERTIFICATE} and {KEY} must be PEM, and belong together") from None
    return context
