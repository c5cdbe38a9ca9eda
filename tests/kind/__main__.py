"""`python -m tests.kind COMMAND...` runs a command beside a computer with Docker and kind."""

import os
import shlex
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.cluster.cache import say
from tests.cluster.requirements import CannotStart
from tests.kind import e2e
from tests.kind.computer import AS_USER_VARIABLE, CLUSTER, Computer
from tests.kind.look_alikes.computer import look_alike

SECONDS = 2 * 3600
SOCKET = Path("/var/run/docker.sock")
WITH_LOOK_ALIKES = "no Docker pulls public images here, so this run has look-alikes from packages"


def pulls_public_images() -> bool:
    if not (os.environ.get("DOCKER_HOST") or SOCKET.exists()):
        return False
    pull = ["timeout", "120", "docker", "pull", "--quiet", "registry:3"]
    return subprocess.run(pull, check=False).returncode == 0


@contextmanager
def this_machine() -> Iterator[Computer]:
    """With the user who has called sudo, in an empty home directory."""
    user, group = (int(os.environ.get(f"SUDO_{each}", "0")) for each in ("UID", "GID"))
    if not user:
        raise CannotStart("cannot find a user: call sudo as somebody who may use Docker")
    kept = {
        name: value
        for name, value in os.environ.items()
        if name == "DOCKER_HOST" or name.lower().endswith("_proxy")
    }
    names = subprocess.check_output(["docker", "ps", "--all", "--format={{.Names}}"], text=True)
    if CLUSTER in names:
        raise CannotStart(f"the tests would delete {CLUSTER}: run `make quickstart-delete` first")
    with tempfile.TemporaryDirectory() as home:
        computer = Computer(user, group, Path(home), Path(home), os.environ["PATH"], kept)
        try:
            yield computer
        finally:
            subprocess.run([*computer.as_user, "make", "quickstart-delete"], check=False)


def main(command: list[str]) -> int:
    if os.geteuid() != 0:
        raise CannotStart("cannot run the tests on kind: they need root, to enter the node")
    is_public = pulls_public_images()
    which = "this run has the public images" if is_public else WITH_LOOK_ALIKES
    say(which, "kind")
    e2e.prepare()
    with this_machine() if is_public else look_alike() as computer:
        computer.clone()
        environment = os.environ | {AS_USER_VARIABLE: shlex.join(computer.as_user)}
        words = [*computer.boot, *command]
        code = subprocess.run(words, env=environment, timeout=SECONDS, check=False).returncode
    say(which, "kind")
    return code


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that it cleans up
    try:
        sys.exit(main(sys.argv[1:]) if sys.argv[1:] else __doc__)
    except (CannotStart, subprocess.TimeoutExpired) as error:
        sys.exit(str(error))
