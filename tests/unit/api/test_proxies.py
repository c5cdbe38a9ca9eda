"""By which proxy a server is asked."""

import pytest

from hotupgrade_api.http_url import HttpUrl
from hotupgrade_api.proxies import Proxies, proxy_url

PROXY = "http://proxy:3128"


@pytest.mark.parametrize(
    ("no_proxy", "url", "direct"),
    [
        ("", "https://example.com/x", False),
        ("*", "https://example.com/x", True),
        ("example.com", "https://example.com/x", True),
        ("example.com", "https://a.Example.com./x", True),
        ("example.com", "https://anexample.com/x", False),
        (".example.com", "https://a.example.com/x", True),
        (".example.com", "https://example.com/x", False),
        ("*.example.com", "https://a.example.com/x", True),
        ("a, EXAMPLE.com ,b", "https://example.com/x", True),
        ("example.com:8443", "https://example.com/x", False),
        ("example.com:8443", "https://example.com:8443/x", True),
        ("10.0.0.0/8", "https://10.1.2.3/x", True),
        ("10.0.0.0/8", "https://11.1.2.3/x", False),
        ("10.0.0.0/8", "https://ten.example.com/x", False),
        ("10.1.2.3", "https://10.1.2.3/x", True),
        ("10.1.2.3:444", "https://10.1.2.3/x", False),
        ("10.1.2.3:443", "https://10.1.2.3/x", True),
        ("fd00::/8", "https://[fd00::7]/x", True),
        ("fd00::7", "https://[fd00::7]/x", True),
        ("[fd00::7]:443", "https://[fd00::7]/x", True),
        ("[fd00::7]:444", "https://[fd00::7]/x", False),
        ("", "https://localhost/x", True),
        ("", "https://127.0.0.1/x", True),
        ("", "https://[::1]/x", True),
    ],
)
def test_some_servers_are_asked_without_it(no_proxy: str, url: str, direct: bool) -> None:
    proxy = Proxies(https=PROXY, no_proxy=no_proxy).of(HttpUrl.parse(url))
    assert proxy == (None if direct else HttpUrl.parse(PROXY))


def test_each_scheme_has_its_own() -> None:
    proxies = Proxies.from_environment({"HTTP_PROXY": " a:1 ", "https_proxy": "http://b:2"})
    found = [proxies.of(HttpUrl.parse(f"{scheme}://x/")) for scheme in ("http", "https")]
    assert [proxy and proxy.authority for proxy in found] == ["a:1", "b:2"]
    assert Proxies.from_environment({}).of(HttpUrl.parse("http://x/")) is None


@pytest.mark.parametrize("text", ["socks5://me:secret@proxy:1080", "http://me:secret@proxy:x"])
def test_what_is_no_proxy_is_refused_and_not_quoted(text: str) -> None:
    with pytest.raises(ValueError, match=r"must be http://HOST:PORT") as error:
        proxy_url(text)
    assert "secret" not in str(error.value)
