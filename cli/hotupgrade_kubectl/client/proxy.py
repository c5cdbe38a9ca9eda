"""The proxy that the environment names for the API server, as kubectl chooses it.

https://pkg.go.dev/golang.org/x/net/http/httpproxy#Config
"""

import ipaddress
from urllib.parse import urlsplit
from urllib.request import (  # type: ignore[attr-defined]  # typeshed lacks the second
    getproxies_environment,
    proxy_bypass_environment,
)

from hotupgrade_api.no_proxy import covers


def proxy_for(url: str) -> str | None:
    """The URL of the proxy; None to connect directly, as always to the user's own machine."""
    parts = urlsplit(url)
    host, port = parts.hostname or "", f":{parts.port}" if parts.port else ""
    proxies = getproxies_environment()
    if is_loopback(host) or covers(proxies.get("no", ""), host):
        return None
    # proxy_bypass would ask the settings of macOS and Windows, which kubectl ignores.
    if proxy_bypass_environment(host + port, proxies):
        return None
    found = proxies.get(parts.scheme)
    return f"http://{found}" if found and "://" not in found else found


def proxy_problem(url: str) -> str:
    """Empty if the proxy can be used. aiohttp would speak HTTP to a proxy of any kind. The text
    omits the URL, which may have a password."""
    scheme, separator, _ = url.lower().partition("://")
    if separator and scheme in ("http", "https"):
        return ""
    found = f"{scheme}:// is not supported" if separator else "it has no scheme"
    return f"{found}: must be http:// or https://"


def is_loopback(host: str) -> bool:
    try:
        return host == "localhost" or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False
