"""aiohttp's options for HTTP servers whose ports any client in the cluster may reach."""

import logging
from typing import Any


class _RequestLog(logging.LoggerAdapter[logging.Logger]):
    """Omits the errors that a client can cause, because they could fill the log."""

    def __init__(self, omitted: tuple[type[Exception], ...]) -> None:
        super().__init__(logging.getLogger("aiohttp.server"))
        self._omitted = omitted

    def log(self, level: int, msg: object, *args: object, **more: Any) -> None:
        if not isinstance(more.get("exc_info"), self._omitted):
            super().log(level, msg, *args, **more)


def server_options(*invalid: type[Exception]) -> dict[str, Any]:
    """For web.AppRunner. invalid: aiohttp's errors for a request that is not valid HTTP."""
    return {
        "access_log": None,
        "logger": _RequestLog((*invalid, ConnectionError)),
        # No client of ours compresses. A body of 200 kB can expand to 200 MB, on any path.
        "auto_decompress": False,
    }
