"""The console script `hotupgrade-agent`: `serve` (the sidecar) and `boot` (before the app)."""

import os
import sys

from hotupgrade_agent.install import boot_as_hook
from hotupgrade_api.pod_layout import ENV_BOOT_IS_HOOK


def main() -> None:
    if sys.argv[1:] == ["boot"] and os.environ.get(ENV_BOOT_IS_HOOK):
        sys.exit(boot_as_hook(os.environ))
    # Imported here: it takes ten times as long as the hook, for which a new pod waits.
    from hotupgrade_agent.verbs import run  # noqa: PLC0415

    run()


if __name__ == "__main__":
    main()
