"""A TLS connection that takes little memory while it waits: 25 kB, against 60 kB for one of the
event loop's own. The operator keeps thousands.

OpenSSL does not get the socket. It would go on reading for as long as a hostile peer sends messages
without data, and the event loop would wait.
"""

import asyncio
import socket
import ssl
from contextlib import suppress
from typing import Protocol, cast

CONNECT_SECONDS = 2.0
READ_BYTES = 4 << 10  # of one read; the connection keeps as much memory as its largest one took

# For all connections, which run in one thread. It holds the largest TLS record.
_buffer = memoryview(bytearray(16 << 10))


class Reader(Protocol):
    def received(self, data: memoryview) -> None:
        """data: is valid until it returns."""

    def fail(self, why: str) -> None:
        """The stream is closed."""


class TlsStream:
    """Its owner has to close it."""

    def __init__(self, connected: socket.socket, context: ssl.SSLContext) -> None:
        self._socket = connected
        self._loop = asyncio.get_running_loop()
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing)
        self._reader: Reader | None = None  # None: before `start`, and after the end
        self._unsent = b""
        self._has_read = False

    @property
    def is_open(self) -> bool:
        return self._reader is not None

    @property
    def is_blocked(self) -> bool:
        """Whether the peer has not taken what was written."""
        return bool(self._unsent)

    @property
    def certificate(self) -> bytes:
        """The peer's, as DER."""
        return self._tls.getpeercert(binary_form=True) or b""

    async def shake_hands(self) -> None:
        """Raises OSError."""
        while not self._continue_handshake():
            await self._loop.sock_sendall(self._socket, self._outgoing.read())
            data = await self._loop.sock_recv(self._socket, READ_BYTES)
            if not data:
                raise ConnectionResetError("it closed the connection")
            self._incoming.write(data)

    def _continue_handshake(self) -> bool:
        """Returns whether it is complete. Its last message goes with the first `write`."""
        try:
            self._tls.do_handshake()
        except ssl.SSLWantReadError:
            return False
        return True

    def start(self, reader: Reader) -> None:
        """Call it after the handshake."""
        self._reader = reader
        self._loop.add_reader(self._socket.fileno(), self._read)

    def write(self, data: bytes) -> None:
        """The reader gets the errors."""
        try:
            self._tls.write(data)
        except OSError as error:
            self._end(str(error))
            return
        self._send()

    def close(self) -> None:
        self._end("")

    def _send(self) -> None:
        data = self._unsent + self._outgoing.read()
        try:
            sent = self._socket.send(data)
        except BlockingIOError:
            sent = 0
        except OSError as error:
            self._end(str(error))
            return
        if sent < len(data):
            self._loop.add_writer(self._socket.fileno(), self._send)
        elif self._unsent:
            self._loop.remove_writer(self._socket.fileno())
        self._unsent = data[sent:]

    def _read(self) -> None:
        try:
            size = self._socket.recv_into(_buffer, READ_BYTES)
            self._incoming.write(_buffer[:size])
            while size and self._incoming.pending and self._reader is not None:
                if size := cast(int, self._tls.read(len(_buffer), _buffer)):
                    self._free_write_buffer()
                    self._reader.received(_buffer[:size])
            if not size:
                self._end("")
        except (BlockingIOError, ssl.SSLWantReadError):
            pass
        except OSError as error:
            self._end(str(error))

    def _free_write_buffer(self) -> None:
        """Session tickets come before the first data. OpenSSL allocates 17 kB when it reads one,
        and frees them only after a write."""
        if not self._has_read:
            self._has_read = True
            self._tls.write(b"")

    def _end(self, error: str) -> None:
        reader, self._reader = self._reader, None
        if reader is None:
            return
        self._loop.remove_reader(self._socket.fileno())
        self._loop.remove_writer(self._socket.fileno())
        if not (error or self._unsent):
            with suppress(OSError):  # the peer's answer is not needed (RFC 8446, section 6.1)
                self._tls.unwrap()
            with suppress(OSError):
                self._socket.send(self._outgoing.read())
        self._socket.close()
        reader.fail(error or "it closed the connection")


async def open_stream(address: str, context: ssl.SSLContext) -> TlsStream:
    """address: HOST:PORT with an IP address. Call `start` next. Raises OSError and TimeoutError."""
    host, _, port = address.rpartition(":")
    connection = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    try:
        connection.setblocking(False)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        async with asyncio.timeout(CONNECT_SECONDS):
            await asyncio.get_running_loop().sock_connect(connection, (host.strip("[]"), int(port)))
        stream = TlsStream(connection, context)
        await stream.shake_hands()
    except BaseException:
        connection.close()
        raise
    return stream
