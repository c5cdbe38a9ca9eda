"""Answers with all that a release can change."""

import os
import platform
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
        process = [str(os.getuid()), platform.python_version()]
        self.wfile.write(" ".join(["code-1", *found, *variables, *process]).encode())

    def log_message(self, *_: object) -> None:
        pass


print("started code-1", flush=True)
ThreadingHTTPServer(("", 8080), Handler).serve_forever()
