"""HTTP servers for artifacts, on loopback."""

import contextlib
import http.server
import threading
from pathlib import Path


class Artifacts:
    """Serves files over http on loopback until the block ends."""

    def __init__(self, files: dict[str, Path]) -> None:
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                path = files.get(self.path.strip("/"))
                if path is None:
                    self.send_error(404)
                    return
                body = path.read_bytes()
                self.send_response(200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_: object) -> None:
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self._server.server_port}"

    def __enter__(self) -> Artifacts:
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()


class HalfArtifact:
    """Sends half of a file at once, then a byte per second, and the rest when `go_on` is set. Later
    requests get the whole file at once."""

    def __init__(self, file: Path) -> None:
        body = file.read_bytes()
        requested = self.requested = threading.Event()
        go_on = self.go_on = threading.Event()

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self.send_response(200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                sent = 0
                with contextlib.suppress(OSError):  # the client has gone
                    if not go_on.is_set():
                        sent = self.wfile.write(body[: len(body) // 2])
                        requested.set()
                    while sent and not go_on.wait(1) and sent < len(body):
                        sent += self.wfile.write(body[sent : sent + 1])
                    self.wfile.write(body[sent:])

            def log_message(self, *_: object) -> None:
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self._server.server_port}/file"

    def __enter__(self) -> HalfArtifact:
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.go_on.set()
        self._server.shutdown()
        self._server.server_close()
