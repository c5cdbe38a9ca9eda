"""Clients of a UDP server that answers each datagram with its version and the datagram."""

import socket
import threading

LOOPBACK = "127.0.0.1"
MOST = 1_000_000


class Flow:
    """Datagrams from one source port. With a mark they are probes of that process."""

    def __init__(self, port: int, mark: dict[str, int] | None = None, host: str = LOOPBACK) -> None:
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.settimeout(2)
        if mark:
            self.socket.setsockopt(socket.IPPROTO_IP, socket.IP_TOS, mark["tos"])
            self.socket.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, mark["ttl"])
        self.socket.connect((host, port))
        self.sent = 0

    def ask(self) -> str:
        """The version that answers; empty after a timeout."""
        self.sent += 1
        text = str(self.sent)
        self.socket.send(text.encode())
        try:
            version, _, back = self.socket.recv(999).decode().partition(" ")
        except TimeoutError, ConnectionRefusedError:
            return ""
        assert back == text
        return version


def asked_once(port: int, mark: dict[str, int] | None = None, host: str = LOOPBACK) -> str:
    flow = Flow(port, mark, host)
    with flow.socket:
        return flow.ask()


class Traffic:
    """Long flows, and new flows of one datagram each, until stop()."""

    def __init__(self, port: int, host: str = LOOPBACK, pause: float = 0.0) -> None:
        """pause: between two datagrams of one thread, in seconds."""
        self.port, self.host, self.pause = port, host, pause
        self.answers: list[str] = []
        self.over = threading.Event()
        self.threads = [threading.Thread(target=self.go_on) for _ in range(2)]
        self.threads += [threading.Thread(target=self.begin) for _ in range(2)]
        for thread in self.threads:
            thread.start()

    def go_on(self) -> None:
        flow = Flow(self.port, host=self.host)
        with flow.socket:
            while flow.sent < MOST and not self.over.wait(self.pause):
                self.answers.append(flow.ask())

    def begin(self) -> None:
        for _ in range(MOST):
            if self.over.wait(self.pause):
                return
            self.answers.append(asked_once(self.port, host=self.host))

    def stop(self) -> list[str]:
        self.over.set()
        for thread in self.threads:
            thread.join()
        return self.answers
