"""The Secret of a private source, in the folder where the kubelet mounts it.

Its keys are those of Secrets of the types kubernetes.io/basic-auth and kubernetes.io/tls, and
`headers`, with one `Name: value` in each line. Messages name keys, never values.
"""

import re
from base64 import b64encode
from codecs import BOM_UTF8
from collections.abc import Mapping
from pathlib import Path

from hotupgrade_agent.fetch.outbound import Access, AccessTo
from hotupgrade_api.http_url import HttpUrl

USERNAME, PASSWORD, HEADERS = "username", "password", "headers"
CERTIFICATE, KEY, CA = "tls.crt", "tls.key", "ca.crt"
HEADER = re.compile(r"([!#$%&'*+.^_`|~0-9A-Za-z-]+):[ \t]*([^\x00-\x08\x0a-\x1f\x7f]*)")
OWN_HEADERS = {"host", "range", "if-range", "connection", "accept-encoding", "content-length"}

Values = Mapping[str, bytes]


def access_with(folder: Path, source: HttpUrl) -> AccessTo:
    """Only the source's own server gets the credentials, no other to which it redirects."""

    async def access_to(url: HttpUrl) -> Access:
        found = http_access(read_secret(folder))
        return found if url.origin == source.origin else Access(ca_bundle=found.ca_bundle)

    return access_to


def read_secret(folder: Path) -> Values:
    """The values that are not empty, without the byte order mark that some editors add. Raises
    OSError if there is none: the kubelet mounts a Secret soon after it is created."""
    # The kubelet's own entries, such as ..data, begin with two dots.
    files = [file for file in folder.iterdir() if not file.name.startswith("..")]
    values = {file.name: file.read_bytes().removeprefix(BOM_UTF8) for file in files}
    found = {name: value for name, value in values.items() if value}
    if not found:
        raise FileNotFoundError(f"Secret {folder.name} does not exist, or is empty: create it")
    return found


def http_access(secret: Values) -> Access:
    """Raises ValueError."""
    headers = _headers(text_of(secret, HEADERS))
    if USERNAME in secret or PASSWORD in secret:
        if any(name.lower() == "authorization" for name in headers):
            raise ValueError(
                f"the Secret has {USERNAME} or {PASSWORD}, and {HEADERS} has Authorization: "
                "must have one of them"
            )
        if ":" in (user := text_of(secret, USERNAME)):
            raise ValueError(f"{USERNAME} of the Secret has a colon: must have none (RFC 7617)")
        login = f"{user}:{text_of(secret, PASSWORD)}".encode()
        headers["Authorization"] = f"Basic {b64encode(login).decode()}"
    if (CERTIFICATE in secret) != (KEY in secret):
        has, lacks = (CERTIFICATE, KEY) if CERTIFICATE in secret else (KEY, CERTIFICATE)
        raise ValueError(f"the Secret has {has} without {lacks}: must have both or neither")
    if b"ENCRYPTED" in secret.get(KEY, b""):
        raise ValueError(f"{KEY} of the Secret has a passphrase: must have none")
    pem = b"\n".join(secret[name] for name in (KEY, CERTIFICATE) if name in secret)
    # Comments between the certificates may have any encoding.
    return Access(headers, pem, secret.get(CA, b"").decode(errors="replace"))


def text_of(secret: Values, key: str) -> str:
    """Without the line end that editors and `echo` add. Raises ValueError."""
    try:
        return secret.get(key, b"").decode().rstrip("\r\n")
    except UnicodeDecodeError:
        raise ValueError(f"{key} of the Secret is not text: must be UTF-8") from None


def _headers(text: str) -> dict[str, str]:
    found: dict[str, str] = {}
    for number, line in enumerate(text.splitlines(), 1):
        if not line.strip():
            continue
        header = HEADER.fullmatch(line.strip())
        if header is None:
            raise ValueError(f"{HEADERS} of the Secret, line {number}: must be NAME: VALUE")
        if header[1].lower() in OWN_HEADERS:
            raise ValueError(f"{HEADERS} of the Secret has {header[1]}, which the agent sets")
        found[header[1]] = header[2]
    return found
