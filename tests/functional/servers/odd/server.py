"""Servers without any code of hotupgrade, each with one unusual behaviour.

server.py BEHAVIOUR PORT [FILE]. FILE is what the behaviour waits for or writes.
"""

import sys
from pathlib import Path

import binding  # noqa: F401  (each of these adds its behaviours)
import callers  # noqa: F401
import client_sockets  # noqa: F401
import descriptors  # noqa: F401
import exclusive  # noqa: F401
import forwarder  # noqa: F401
import interrupted  # noqa: F401
import listener_options  # noqa: F401
import listeners  # noqa: F401
import multicast  # noqa: F401
import names  # noqa: F401
import other_users  # noqa: F401
import peers  # noqa: F401
import processes  # noqa: F401
import reloading  # noqa: F401
import rights  # noqa: F401
import sharing  # noqa: F401
import stopping  # noqa: F401
import workers  # noqa: F401
from serving import BEHAVIOURS

if __name__ == "__main__":
    BEHAVIOURS[sys.argv[1]](int(sys.argv[2]), Path(sys.argv[3] if len(sys.argv) > 3 else "none"))
