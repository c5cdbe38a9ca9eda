"""Pure: the proxy for a server, from the usual environment variables."""

import re
from collections.abc import Mapping
from dataclasses import dataclass

from hotupgrade_api.http_url import HttpUrl
from hotupgrade_api.no_proxy import covers

HTTP_PROXY, HTTPS_PROXY, NO_PROXY = "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"
LOOPBACK = "127.0.0.0/8,::1/128"
WITH_PORT = re.compile(r"([^:]+|\[.+\]):([0-9]+)")


@dataclass(frozen=True)
class Proxies:
    """http, https: the URL of the proxy for URLs of that scheme; empty: none. no_proxy: servers
    with a direct connection, separated by commas: addresses, CIDRs, names (with their subdomains),
    `.name` (only subdomains), each with an optional port; or `*`."""

    http: str = ""
    https: str = ""
    no_proxy: str = ""

    @classmethod
    def from_environment(cls, env: Mapping[str, str]) -> Proxies:
        """The names may be in upper or lower case."""
        found = [env.get(n) or env.get(n.lower(), "") for n in (HTTP_PROXY, HTTPS_PROXY, NO_PROXY)]
        return cls(*(text.strip() for text in found))

    def of(self, url: HttpUrl) -> HttpUrl | None:
        """The proxy; None for a direct connection. Raises ValueError if the proxy's URL is
        invalid."""
        proxy = self.https if url.scheme == "https" else self.http
        if not proxy or self._is_excepted(url.host.lower().rstrip("."), url.port):
            return None
        return proxy_url(proxy)

    def _is_excepted(self, host: str, port: int) -> bool:
        if host == "localhost" or covers(LOOPBACK, host):
            return True
        entries = self.no_proxy.lower().split(",")
        return any(_matches(entry.strip(), host, port) for entry in entries)


def proxy_url(text: str) -> HttpUrl:
    """Also accepts HOST:PORT. Raises ValueError without the text, which may contain a password."""
    try:
        return HttpUrl.parse(text if "://" in text else f"http://{text}")
    except ValueError as error:
        raise ValueError(f"cannot use the proxy: {error}: must be http://HOST:PORT") from error


def _matches(entry: str, host: str, port: int) -> bool:
    if entry == "*" or covers(entry, host):
        return True
    if with_port := WITH_PORT.fullmatch(entry):
        if int(with_port[2]) != port:
            return False
        entry = with_port[1]
    name = entry.strip("[]").removeprefix("*")
    if name.startswith("."):
        return host.endswith(name)
    return bool(name) and (host == name or host.endswith(f".{name}"))
