"""`python -m bench.peers [--rounds N] [SERVER or WAY...]`: measures, and writes a report."""

import argparse
import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

from bench.peers import clients, comparison, page, pairs, usage
from tests.reports import write_report

AUTOGROUP = Path("/proc/sys/kernel/sched_autogroup_enabled")


def enter_pid_namespace() -> None:
    """Runs this program again as the first process of a PID namespace, as in a container: it sees
    no other processes of the machine, and reaps all orphans; pid_namespaces(7)."""
    if os.getpid() != 1:
        user = [] if os.geteuid() == 0 else ["--map-current-user"]
        namespace = ["unshare", *user, "--pid", "--fork", "--kill-child=TERM", "--mount-proc"]
        os.execvp(namespace[0], [*namespace, sys.executable, "-m", "bench.peers", *sys.argv[1:]])


@contextmanager
def autogroup_disabled() -> Iterator[str]:
    """Disables the kernel's autogroup feature if possible, as it is in a container; sched(7).
    Yields the setting that is in effect."""
    try:
        before = AUTOGROUP.read_text()
        AUTOGROUP.write_text("0")
    except FileNotFoundError:
        yield "none"
        return
    except PermissionError:
        yield before.strip()
        return
    try:
        yield "0"
    finally:
        AUTOGROUP.write_text(before)


def main(names: list[str], rounds: int | None, autogroup: str) -> int:
    busy, begun = os.getloadavg()[0], usage.stolen()
    today = datetime.now(UTC).strftime("%Y-%m-%d")
    results = []
    for pair in [make() for make in pairs.ALL]:
        if names and not any(pair.has_name(name) for name in names):
            continue
        sides = comparison.compare(pair, rounds, lambda line: print(line, flush=True))
        results.append((pair, *sides))
        stolen, total = (now - then for now, then in zip(usage.stolen(), begun, strict=True))
        when = (
            f"on {today} (load average {busy:.1f} before, autogroup {autogroup}, clients "
            f"{'ahead of' if clients.priority() else 'beside'} the servers; the host took "
            f"{100 * stolen / total:.1f} % of the processors' time)"
        )
        text = page.render(results, when)
        path = write_report("peers", text)  # after each server, so that an early end loses nothing
    if not results:
        print(f"cannot measure {' '.join(names)}: no such server", file=sys.stderr)
        return 2
    print(text)
    print(f"written to {path}")
    return 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="python -m bench.peers")
    parser.add_argument("--rounds", type=int, choices=range(1, comparison.MAX_ROUNDS + 1))
    parser.add_argument("names", nargs="*")
    options = parser.parse_args()
    enter_pid_namespace()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))  # runs `finally`
    with autogroup_disabled() as autogroup:
        code = main(options.names, options.rounds, autogroup)
    sys.exit(code)
