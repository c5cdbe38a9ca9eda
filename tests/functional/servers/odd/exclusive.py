"""Programs of which only one may run: they lock FILE, as a database locks its data.

Each notes its steps in FILE.log. It answers LOADING until FILE.VERSION exists, and then its version
and the client's address. WAY says how it accepts, and what else it does.
"""

import fcntl
import os
import selectors
import signal
import socket
import subprocess
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

from serving import HOST, VERSION, behaviour, bound, wait_for

WAY = os.environ.get("WAY", "").split()
ANYWHERE = "0.0.0.0"


def note(file: Path, what: str) -> None:
    with Path(f"{file}.log").open("a") as log:
        log.write(f"{VERSION} {what}\n")


def lock(file: Path) -> int:
    held = os.open(file, os.O_RDWR | os.O_CREAT, 0o666)
    try:
        fcntl.flock(held, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        note(file, "overlaps")
        sys.exit(9)
    note(file, "starts")
    return held


def echo(connection: socket.socket) -> None:
    """A session. With the way "shared", it has two descriptors."""
    with connection, connection.dup() if "shared" in WAY else connection:
        while data := connection.recv(1 << 16):
            connection.sendall(data)


def reply(listener: socket.socket, file: Path) -> None:
    with suppress(BlockingIOError, ConnectionError):
        connection, peer = listener.accept()
        if "echoes" in WAY:
            threading.Thread(target=echo, args=(connection,), daemon=True).start()
            return
        with connection:
            connection.setblocking(True)
            connection.recv(999)
            state = VERSION if Path(f"{file}.{VERSION}").exists() else "LOADING"
            connection.sendall(f"{state} {peer[0] if peer else 'unix'}".encode())


def serve(listener: socket.socket, file: Path) -> None:
    if "epoll" not in WAY:
        while True:
            reply(listener, file)
    listener.setblocking(False)
    with selectors.EpollSelector() as selector:
        selector.register(listener.dup(), selectors.EVENT_READ)
        while selector.select():
            reply(listener, file)


def listening(address: tuple[str, int] | str) -> socket.socket:
    if isinstance(address, str):
        Path(address).unlink(missing_ok=True)
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(address)
        Path(address).chmod(int(os.environ.get("MODE", "777"), 8))
    else:
        listener = bound(address[1], address[0])
    listener.listen(7)
    return listener


def call(address: tuple[str, int] | str) -> str:
    with socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET) as client:
        client.connect(address)
        client.sendall(b"?")
        return client.recv(99).decode()


def set_up_with_temporary_server(address: tuple[str, int] | str, file: Path) -> None:
    """As the entrypoints of PostgreSQL and MongoDB do."""
    with listening(address) as listener:
        server = threading.Thread(target=reply, args=(listener, file))
        server.start()
        note(file, f"set up by {call(address).split()[0]}")
        server.join()
    if isinstance(address, str):
        Path(address).unlink()


@behaviour
def database(port: int, file: Path) -> None:
    held, path, workers = lock(file), f"{file}.sock", list[int]()

    def stop(*_: object) -> None:
        note(file, "stops")
        if "calls" in WAY:
            note(file, f"called {call((HOST, port)).split()[0]}")
        for worker in workers:
            os.kill(worker, signal.SIGKILL)
        os._exit(0)

    if "daemon" in WAY:
        subprocess.Popen(["sleep", "600"], pass_fds=[held], start_new_session=True)
    if "temporary" in WAY:
        for address in (path, (HOST, port), (ANYWHERE, port)):
            set_up_with_temporary_server(address, file)
    if "fails" in WAY:
        sys.exit(3)
    signal.signal(signal.SIGTERM, signal.SIG_IGN if "stubborn" in WAY else stop)
    listeners = [listening((ANYWHERE, port))]
    if "pathless" not in WAY:
        listeners.append(listening(path))
    for _ in range(2 * ("forks" in WAY)):
        if not (pid := os.fork()):
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
            serve(listeners[0], file)
        workers.append(pid)
    for listener in listeners[bool(workers) :]:
        threading.Thread(target=serve, args=(listener, file), daemon=True).start()
    if "second" in WAY:
        wait_for(Path(f"{file}.{VERSION}.second"))
        serve(listening((ANYWHERE, port + 1)), file)
    for _ in range(60_000):
        time.sleep(0.01)


@behaviour
def queue_worker(_: int, file: Path) -> None:
    """At its stop signal it finishes its job, which lasts until FILE.done exists."""
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    lock(file)
    signal.sigwait([signal.SIGTERM])
    note(file, "stops")
    wait_for(Path(f"{file}.done"))
    note(file, "finished")
