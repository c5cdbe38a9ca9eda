"""A server that takes notifications and traces, and keeps them as they came."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from standardwebhooks import Webhook

SIGNING_SECRET = "whsec_" + "AbCd" * 11


@dataclass
class Receiver:
    """statuses: of the next answers; then 200. answers: until it is set, requests hang."""

    url: str = ""
    statuses: list[int] = field(default_factory=list)
    answers: threading.Event = field(default_factory=threading.Event)
    requests: list[tuple[str, dict[str, str], bytes]] = field(default_factory=list)

    def bodies(self, path: str) -> list[bytes]:
        return [body for at, _, body in self.requests if at == path]

    def verified(self, path: str = "/hook") -> list[dict]:
        """The payloads, each with its `id`. Raises if a signature is wrong."""
        return [
            {**Webhook(SIGNING_SECRET).verify(body, headers), "id": headers["webhook-id"]}
            for at, headers, body in self.requests
            if at == path
        ]


@contextmanager
def receiver(host: str = "127.0.0.1", port: int = 0) -> Iterator[Receiver]:
    made = Receiver()
    made.answers.set()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            made.requests.append((self.path, {k.lower(): v for k, v in self.headers.items()}, body))
            made.answers.wait(120)
            with suppress(ConnectionError):
                self.send_response(made.statuses.pop(0) if made.statuses else 200)
                self.send_header("Content-Length", "0")
                self.end_headers()

        def log_message(self, *_: object) -> None:
            """Logs nothing."""

    with ThreadingHTTPServer((host, port), Handler) as server:
        made.url = f"http://{host}:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield made
        finally:
            made.answers.set()
            server.shutdown()
