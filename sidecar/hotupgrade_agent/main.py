"""The console script `hotupgrade-agent`: `serve` (the sidecar) and `boot` (before the app)."""

import os
import sys
import time
from pathlib import Path

from hotupgrade_agent.install import boot_as_hook
from hotupgrade_api import pod_layout as layout

MOST_WAIT_SECONDS = 5.0  # init containers may take long, and the app's may never start
POLL_SECONDS = 0.2


def _let_the_app_start(socket: Path) -> None:
    """The agent's start would take CPU time from that of the app's container."""
    deadline, has_started = time.monotonic() + MOST_WAIT_SECONDS, socket.exists()
    while not has_started and time.monotonic() < deadline:
        has_started = socket.exists()
        time.sleep(POLL_SECONDS)


def main() -> None:
    env = os.environ
    verb = sys.argv[1:] if env.get(layout.ENV_BOOT_IS_HOOK) else []
    if verb == ["boot"]:
        sys.exit(boot_as_hook(env))
    # The agent must see watched objects as the app gets them.
    if verb == ["serve"] and not env.get(layout.ENV_WATCHED):
        _let_the_app_start(Path(env.get(layout.ENV_SOCKET) or layout.SOCKET_PATH))
    # Imported here: it takes ten times as long as the hook, for which a new pod waits.
    from hotupgrade_agent.verbs import run  # noqa: PLC0415

    run()


if __name__ == "__main__":
    main()
