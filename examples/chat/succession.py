"""How two versions that live at the same time agree who serves.

The one that serves keeps a *door*: one end of a socket pair, whose other end the service manager
stores, and so gives to the next version. That one knocks by sending through it one end of a pair of
its own, the *line* between just these two. Along the line go connections, and its end says that the
other one ended. While both live, the one that new users come to serves: it asks the other for all.
"""

import socket
from contextlib import suppress
from dataclasses import dataclass

import service

NAME = "succession"
ALL = b"all"  # that was every connection
MINE = b"mine"  # new users come here
BYE = b"bye"  # the one before is not needed any more


def pair() -> tuple[socket.socket, socket.socket]:
    return socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)


def open_door() -> socket.socket:
    mine, theirs = pair()
    with theirs:
        service.remove(NAME)  # the one of the version before
        service.store(NAME, theirs.fileno())
    return mine


@dataclass
class Line:
    """To the other version."""

    end: socket.socket

    def send(self, user: int, connection: socket.socket) -> None:
        socket.send_fds(self.end, [str(user).encode()], [connection.fileno()])

    def send_all(self, connections: dict[int, socket.socket]) -> None:
        for user, connection in connections.items():
            self.send(user, connection)
        self.end.send(ALL)

    def receive(self) -> bytes | tuple[int, socket.socket]:
        """ALL, MINE, BYE, or a user's number and connection. Raises EOFError where the other one
        ended."""
        try:
            text, descriptors, _, _ = socket.recv_fds(self.end, 64, 1)
        except ConnectionResetError:
            text, descriptors = b"", []
        if not text:
            raise EOFError
        if not descriptors:
            return text
        return int(text), socket.socket(fileno=descriptors[0])

    def receive_all(self) -> dict[int, socket.socket]:
        found = {}
        while not isinstance(received := self.receive(), bytes):
            found[received[0]] = received[1]
        return found

    def claim(self) -> None:
        """Has the one that serves hand everything over."""
        self.end.send(MINE)

    def dismiss(self) -> None:
        """Tells the version before, which may have ended, that it will not serve again."""
        with suppress(OSError):
            self.end.send(BYE)


def knock(door: int) -> tuple[Line, dict[int, socket.socket]] | None:
    """Has the version before hand everything over; None where it ended."""
    mine, theirs = pair()
    try:
        with theirs, socket.socket(fileno=door) as connection:
            socket.send_fds(connection, [b"knock"], [theirs.fileno()])
        line = Line(mine)
        return line, line.receive_all()
    except OSError, EOFError:
        mine.close()
        return None


def opened(door: socket.socket) -> Line:
    """The line of the one that knocked."""
    _, descriptors, _, _ = socket.recv_fds(door, 64, 1)
    return Line(socket.socket(fileno=descriptors[0]))
