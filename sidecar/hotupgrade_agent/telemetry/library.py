"""Imports prometheus_client without its HTTP server and client: 2 MB in every pod."""

import sys
from contextlib import suppress
from importlib import import_module
from types import ModuleType

UNUSED = ("http.server", "socketserver", "urllib.error", "urllib.request", "wsgiref.simple_server")


class _AnyClass(type):
    def __getattr__(cls, name: str) -> None:
        if name.startswith("__"):
            raise AttributeError(name)


class _Absent(ModuleType):
    """Has every class, because the library derives its own from them."""

    def __getattr__(self, name: str) -> type:
        if name.startswith("__"):
            raise AttributeError(name)
        return _AnyClass(name, (), {})


def import_library() -> None:
    """Called before anything else imports it, and while no other thread imports."""
    absent = {name: _Absent(name) for name in UNUSED if name not in sys.modules}
    sys.modules.update(absent)
    try:
        with suppress(Exception):  # another version may need them: the ordinary import follows
            import_module("prometheus_client")
    finally:
        for name in absent:
            del sys.modules[name]
