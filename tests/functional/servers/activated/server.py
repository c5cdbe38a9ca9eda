"""A test server that inherits its sockets (sd_listen_fds) and reports its state (sd_notify).

BEHAVIOUR: mute (reports nothing), hard (ignores SIGABRT), refuses (exits where it inherits a
descriptor named state), late (asks for more time, then is ready).

HTTP paths: / answers VERSION; /given the inherited descriptors and variables; /notify?TEXT sends
TEXT; /store?NAME=TEXT stores a memfd with TEXT, /store-many?N stores N of them; /barrier waits
until the launcher has read all messages; /main goes on in a child; /fails names a child that ends.
"""

import ctypes
import fcntl
import json
import os
import select
import signal
import socket
import stat
import sys
import threading
import time
from urllib.parse import unquote

VERSION, BEHAVIOUR = os.environ.get("VERSION", "v1"), os.environ.get("BEHAVIOUR", "")
FIRST = 3
LATE_SECONDS = 6  # the ready timeout of its test, in which a busy machine must start Python
SAID = ("LISTEN_PID", "NOTIFY_SOCKET", "FDSTORE", "WATCHDOG_USEC", "WATCHDOG_PID")


def given() -> list[tuple[str, int]]:
    if os.environ.get("LISTEN_PID") != str(os.getpid()):
        sys.exit("LISTEN_PID is not this process")
    names = os.environ["LISTEN_FDNAMES"].split(":")
    assert len(names) == int(os.environ["LISTEN_FDS"])
    return [(name, FIRST + index) for index, name in enumerate(names)]


def notify(text: str, descriptors: tuple[int, ...] = ()) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as connection:
        connection.connect("\0" + os.environ["NOTIFY_SOCKET"].removeprefix("@"))
        if descriptors:
            socket.send_fds(connection, [text.encode()], descriptors)
        else:
            connection.send(text.encode())


def store(name: str, text: str) -> None:
    descriptor = ctypes.CDLL(None).memfd_create(b"state", 1)  # conda-forge's os lacks it
    os.write(descriptor, text.encode())
    notify(f"FDSTORE=1\nFDNAME={name}", (descriptor,))
    os.close(descriptor)


def is_socket(descriptor: int) -> bool:
    return stat.S_ISSOCK(os.fstat(descriptor).st_mode)


def what_was_given() -> str:
    descriptors = []
    for name, descriptor in GIVEN:
        text = "" if descriptor in LISTENERS else os.pread(descriptor, 4096, 0).decode()
        flags = fcntl.fcntl(descriptor, fcntl.F_GETFD)
        blocks = os.get_blocking(descriptor)
        descriptors.append({"name": name, "text": text, "flags": flags, "blocks": blocks})
    env = {key: value for key, value in os.environ.items() if key in SAID}
    return json.dumps({"env": env, "given": descriptors})


def act(path: str) -> str:
    verb, _, argument = path.partition("?")
    if verb == "/notify":
        notify(unquote(argument))
    elif verb == "/store":
        name, _, text = argument.partition("=")
        store(name, text)
    elif verb == "/store-many":
        for number in range(int(argument)):
            store(f"many-{number}", "")
    elif verb == "/barrier":
        mine, theirs = os.pipe()
        notify("BARRIER=1", (theirs,))
        os.close(theirs)
        select.select([mine], [], [], 10)
        return "received" if os.read(mine, 1) == b"" else "not received"
    elif verb == "/fails":
        name_dead_main()
    elif verb == "/given":
        return what_was_given()
    return VERSION


def answer(connection: socket.socket) -> None:
    with connection:
        request = connection.recv(65536).decode()
        if not request:
            return
        path = request.split()[1]
        body = act(path) + "\n"
        head = f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\nConnection: close\r\n\r\n"
        connection.sendall((head + body).encode())
    if path == "/main":
        become_child()


def become_child() -> None:
    """The main process is another one from now on; the one before ends with a status of failure."""
    child = os.fork()
    if child:
        notify(f"MAINPID={child}")
        os._exit(1)


def name_dead_main() -> None:
    mine, theirs = os.pipe()
    child = os.fork()
    if not child:
        os.read(mine, 1)
        os._exit(1)
    notify(f"MAINPID={child}")
    act("/barrier")
    os.write(theirs, b"x")
    os.waitpid(child, 0)


def accept(descriptor: int) -> None:
    with socket.socket(fileno=descriptor) as listener:
        while listener.type == socket.SOCK_DGRAM:
            _, sender = listener.recvfrom(4096)
            listener.sendto(VERSION.encode(), sender)
        while True:
            connection, _ = listener.accept()
            answer(connection)


GIVEN = given()
LISTENERS = [descriptor for _, descriptor in GIVEN if is_socket(descriptor)]
if BEHAVIOUR == "refuses" and any(name == "state" for name, _ in GIVEN):
    sys.exit(3)
if BEHAVIOUR == "hard":
    signal.signal(signal.SIGABRT, signal.SIG_IGN)
if BEHAVIOUR == "late":
    notify(f"EXTEND_TIMEOUT_USEC={10 * LATE_SECONDS * 1_000_000}")
    time.sleep(LATE_SECONDS)
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
for other in LISTENERS[1:]:
    threading.Thread(target=accept, args=(other,), daemon=True).start()
if BEHAVIOUR != "mute":
    notify(f"READY=1\nSTATUS={VERSION} serves")
accept(LISTENERS[0])
