"""A program in a virtual environment. It answers with the version of everything that it uses."""

import http.server
import json
import os
from pathlib import Path

import dep


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        versions = {
            "library": dep.VERSION,
            "besideCode": (Path(__file__).parent / "data/version").read_text(),
            "byVariable": Path(os.environ["DATA"], "version").read_text(),
            "byDirectory": Path("data/version").read_text(),
        }
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(versions).encode())

    def log_message(self, *_: object) -> None:
        pass


def main() -> None:
    address = ("127.0.0.1", int(os.environ["PORT"]))
    http.server.ThreadingHTTPServer(address, Handler).serve_forever()


if __name__ == "__main__":
    main()
