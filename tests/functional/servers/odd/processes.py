"""Servers that need something of their process: its ID, terminal, signals or privacy."""

import ctypes
import os
import signal
import socket
import sys
import termios
import threading
from pathlib import Path

from filtered import ALLOW, KILL, LOAD_NUMBER, install, unless
from serving import HOST, VERSION, accept, accept_and_handle_signals, behaviour, bound, report


@behaviour
def requires_process_1(port: int, _: Path) -> None:
    """Runs only as PID 1, like an init of a container. runit's exits with status 0 otherwise."""
    if os.getpid() != 1:
        sys.exit(int(os.environ.get("REFUSAL", "1")))
    accept(bound(port))


@behaviour
def forbids_getsockopt(port: int, _: Path) -> None:
    """Installs a filter before bind that kills it when it calls getsockopt."""
    listener = socket.socket()
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    getsockopt = {"x86_64": 55, "aarch64": 209}[os.uname().machine]
    install(LOAD_NUMBER, unless(getsockopt), KILL, ALLOW)
    listener.bind((HOST, port))
    accept(listener)


@behaviour
def undumpable(port: int, _: Path) -> None:
    """Forbids other processes of its UID to inspect it."""
    ctypes.CDLL(None).prctl(4, 0, 0, 0, 0)  # PR_SET_DUMPABLE
    accept(bound(port))


@behaviour
def reads_terminal(port: int, file: Path) -> None:
    """Changes its terminal, like readline, and reports its version and what is typed."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # Python's handler may interrupt a starting thread
    modes = termios.tcgetattr(sys.stdin)
    modes[3] &= ~termios.ECHO
    termios.tcsetattr(sys.stdin, termios.TCSANOW, modes)

    def receive() -> None:
        for line in sys.stdin:
            report(file, [VERSION, line.strip()])

    threading.Thread(target=receive, daemon=True).start()
    accept(bound(port))


@behaviour
def reports_start_and_signals(port: int, file: Path) -> None:
    """Reports the properties that it was started with, and each signal."""
    received: list[str] = []
    status = {
        line.split(":")[0]: line.split(":")[1].strip()
        for line in Path("/proc/self/status").read_text().splitlines()
        if line.startswith(("SigIgn", "SigBlk", "NoNewPrivs", "Umask"))
    }
    status["timerslack_ns"] = Path("/proc/self/timerslack_ns").read_text().strip()

    def receive(number: int, _: object) -> None:
        received.append(signal.Signals(number).name)
        report(file, {"received": received})
        if number == signal.SIGTERM:
            os._exit(7)

    for name in (
        "HUP",
        "QUIT",
        "USR1",
        "WINCH",
        "TTIN",
        "PIPE",
        "URG",
        "CHLD",
        "XFSZ",
        "PROF",
        "RTMIN",
        "TERM",
    ):
        signal.signal(signal.Signals[f"SIG{name}"], receive)
    limits = Path("/proc/self/limits").read_text()
    names = [name for name in os.environ if not name.startswith("PYTEST")]
    descriptors = len(list(Path("/proc/self/fd").iterdir()))
    report(file, [status, limits, sorted(names), descriptors, str(Path.cwd())])
    accept_and_handle_signals(bound(port))
