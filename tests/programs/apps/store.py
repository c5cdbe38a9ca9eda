"""The orders of the stateless apps are in a server outside of their pods."""

import urllib.request

VERSION = "@VERSION@"
WORKS = True


def request(method, path):
    if not WORKS:
        raise RuntimeError("this version cannot use its store")
    urllib.request.urlopen(urllib.request.Request(f"http://@STORE@{path}", method=method)).close()
