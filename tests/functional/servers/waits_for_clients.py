"""HTTP servers that wait at SIGTERM until every client has left. Like Go's net/http, they give up a
request at the end of its connection's input.

waits_for_clients.py loop|threads PORT FOLDER. A response other than that to / is held back until
the test lets it go on: see GOES_ON.
"""

import asyncio
import signal
import socket
import sys
import threading
import time
from pathlib import Path

KIND, PORT, FOLDER = sys.argv[1], int(sys.argv[2]), Path(sys.argv[3])
GOES_ON = FOLDER / "go"  # or the test closes the upstream's connection, or sends SIGUSR1
DOWNLOAD_BYTES = 32 << 20


def head(length: int) -> bytes:
    return b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % length


def await_file() -> None:
    while not GOES_ON.exists():
        time.sleep(0.2)


async def loop() -> None:
    events, stopping, signalled = asyncio.get_running_loop(), asyncio.Event(), asyncio.Event()
    events.add_signal_handler(signal.SIGTERM, stopping.set)
    events.add_signal_handler(signal.SIGUSR1, signalled.set)
    sessions: list[asyncio.Task[None] | None] = []

    async def pause(path: str) -> None:
        if path == "/timer":
            while not GOES_ON.exists():  # noqa: ASYNC110  (a file has no event to await)
                await asyncio.sleep(0.2)
        elif path == "/thread":
            await asyncio.to_thread(await_file)
        elif path == "/upstream":
            reader, writer = await asyncio.open_connection("127.0.0.1", PORT + 1)
            await reader.read()
            writer.close()
        elif path == "/child":
            script = f"until [ -e {GOES_ON} ]; do sleep 0.2; done"
            await (await asyncio.create_subprocess_shell(script)).wait()

    async def respond(path: str, writer: asyncio.StreamWriter) -> None:
        if path == "/download":
            writer.write(head(DOWNLOAD_BYTES) + bytes(DOWNLOAD_BYTES))
        elif path == "/slow":
            await signalled.wait()
            writer.write(head(2) + b"ab")
        else:
            writer.write(head(2) + b"a")
            await pause(path)
            writer.write(b"b")

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        sessions.append(asyncio.current_task())
        responses = []
        while request := await reader.read(4096):
            responses.append(asyncio.create_task(respond(request.split()[1].decode(), writer)))
        writer.transport.abort()

    server = await asyncio.start_server(serve, "127.0.0.1", PORT)
    await stopping.wait()
    server.close()
    await asyncio.gather(*filter(None, sessions))


def threads() -> None:
    def respond(path: bytes, connection: socket.socket) -> None:
        connection.sendall(head(2) + b"a")
        if path != b"/":
            await_file()
        connection.sendall(b"b")

    def serve(connection: socket.socket) -> None:
        with connection:
            while request := connection.recv(4096):
                threading.Thread(target=respond, args=(request.split()[1], connection)).start()

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))  # Python then waits for its threads
    signal.signal(signal.SIGUSR1, lambda *_: None)
    with socket.create_server(("127.0.0.1", PORT)) as listener:
        while True:
            threading.Thread(target=serve, args=(listener.accept()[0],)).start()


if KIND == "loop":
    asyncio.run(loop())
else:
    threads()
