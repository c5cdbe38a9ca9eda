"""An HTTP server whose stop always meets the next request. Its arguments are PORT and an option.

After SIGTERM it prints "stops", and closes a connection when it has read a request from it. It ends
with its clients. /slow takes 3 s. After /last, the connection's idle timeout expires when the file
in the header Timeout appears, which is then removed. With the option "deferred", it accepts a
connection only once that has data. /call opens a connection to itself, which it uses at SIGTERM.
"""

import http.client
import http.server
import os
import signal
import socket
import sys
import threading
import time
from contextlib import closing, suppress
from pathlib import Path

stops = threading.Event()
own = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        if self.path == "/slow":
            time.sleep(3)
        if stops.is_set():
            self.close_connection = True
            return
        if self.path == "/call":
            own.connect()
        host, port, *_ = self.client_address  # from accept(2)
        asked = self.connection.getpeername()[1]
        self.send_response_only(204)
        self.send_header("Client", f"{host.removeprefix('::ffff:')} {port} {asked}")
        self.send_header("Version", os.environ.get("VERSION", "v1"))
        self.end_headers()
        if self.path == "/last":
            timeout = Path(self.headers["Timeout"])
            while not timeout.exists():
                time.sleep(0.01)
            self.connection.shutdown(socket.SHUT_WR)
            timeout.unlink()


class Server(http.server.ThreadingHTTPServer):
    address_family = socket.AF_INET6
    daemon_threads = False


def stop(*_: object) -> None:
    stops.set()
    print("stops", flush=True)
    if own.sock:
        with closing(own), suppress(ConnectionError):
            own.request("GET", "/")
            print("called", own.getresponse().headers["Version"], flush=True)
    threading.Thread(target=server.shutdown).start()


with Server(("::", int(sys.argv[1])), Handler) as server:
    if "deferred" in sys.argv:
        server.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, 3600)
    signal.signal(signal.SIGTERM, stop)
    server.serve_forever()
