"""A network namespace for one test, in which the test knows every listener, as in a pod."""

import ctypes
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

POD_IP = "10.99.0.7"
CLONE_NEWNET = 0x40000000  # linux/sched.h


@contextmanager
def pod_network() -> Iterator[None]:
    """For the calling thread, and the processes that it starts. Needs root."""
    libc = ctypes.CDLL(None, use_errno=True)
    before = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    try:
        assert libc.unshare(CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        subprocess.run(["ip", "address", "add", POD_IP, "dev", "lo"], check=True)
        yield
    finally:
        assert libc.setns(before, CLONE_NEWNET) == 0
        os.close(before)
