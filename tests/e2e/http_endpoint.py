"""A small HTTP server for tests: responds to GET, and keeps the bodies of POST by path."""

import json
import ssl
import threading
from collections.abc import Callable
from contextlib import suppress
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from typing import Any

LOOPBACK = "127.0.0.1"


class _Server(ThreadingTCPServer):
    """Not HTTPServer: it looks up the name of its address, which takes long without a name
    server."""

    allow_reuse_address = daemon_threads = True


class Endpoint:
    """Serves from its construction until close()."""

    def __init__(
        self,
        answer: Callable[[str], Any] = lambda _: {},
        tls: ssl.SSLContext | None = None,
        address: tuple[str, int] = (LOOPBACK, 0),
        reply: Callable[[Any], Any] | None = None,
    ) -> None:
        """answer: returns the body for GET of a path, which is sent as JSON. tls: for HTTPS.
        reply: the same for the body of a POST."""
        posted: dict[str, list[Any]] = {}

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self._send(json.dumps(answer(self.path)).encode())

            def _send(self, body: bytes) -> None:
                self.send_response(200)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(body)))
                with suppress(ConnectionError, ssl.SSLEOFError):  # the client did not wait
                    self.end_headers()
                    self.wfile.write(body)

            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["Content-Length"]))
                posted.setdefault(self.path, []).append(json.loads(body))
                self._send(json.dumps(reply(json.loads(body))).encode() if reply else b"")

            def log_message(self, *_: object) -> None:
                """Logs nothing."""

        self._posted = posted
        self._server = _Server(address, Handler)
        if tls:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        self._thread = threading.Thread(target=self._server.serve_forever, daemon=True)
        self._thread.start()

    @property
    def url(self) -> str:
        return f"http://{self._server.server_address[0]}:{self.port}"

    @property
    def port(self) -> int:
        return self._server.server_address[1]

    def posted(self, path: str) -> list[Any]:
        """The bodies, oldest first."""
        return list(self._posted.get(path, []))

    def close(self) -> None:
        self._server.shutdown()
        self._server.server_close()
        self._thread.join()
