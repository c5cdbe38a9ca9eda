"""Answers with all that a release can change."""

import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

HERE = Path(__file__).parent


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        (HERE / "tmp/written").write_text("written")
        files = (HERE / "page.txt", "setting.txt", "/etc/release", "tmp/written")
        found = [Path(name).read_text() for name in files]
        self.send_response(200)
        self.end_headers()
        variables = [os.environ.get(name, "") for name in ("RELEASE", "DEBUG")]
        self.wfile.write(" ".join(["code-1", *found, *variables, str(os.getuid())]).encode())

    def log_message(self, *_: object) -> None:
        pass


ThreadingHTTPServer(("", 8080), Handler).serve_forever()
