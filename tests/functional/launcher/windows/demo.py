"""`make demo-windows`: upgrades a Windows server under load, in both modes, under Wine."""

import sys
import tempfile
from pathlib import Path

from tests.functional.launcher.windows import wine
from tests.functional.launcher.windows.launcher import Shop, launcher_exe, server_exe
from tests.functional.launcher_process import Load

MODES = {
    "pass": "the server calls handoff.Listen, and gets each connection's socket",
    "relay": "the server is told a port, and the launcher copies the bytes",
}


def main() -> int:
    print("Building the programs and setting up Wine. The first time, that takes some minutes.")
    with tempfile.TemporaryDirectory() as name, wine.running(Path(name)) as running:
        results = [show(Shop(running, Path(tempfile.mkdtemp(dir=name)), mode)) for mode in MODES]
    return 0 if all(results) else 1


def show(shop: Shop) -> bool:
    """Returns whether each step ended as it should, and no request failed."""
    print(f"\nMode {shop.mode}: {MODES[shop.mode]}.")
    _print_command("run", *shop.run_arguments())
    shop.start()
    load = Load(shop.url, "-rate", "100", seconds=300)
    upgrade = ("upgrade", "--probe", f"{shop.url}/health")
    steps = (
        ("A good version", (*upgrade, server_exe(shop.folder, "v2")), 0),
        ("It is committed; else that happens after a minute", ("promote",), 0),
        ("A version that crashes", (*upgrade, server_exe(shop.folder, "v3", "exit")), 1),
        ("The launcher itself is replaced", ("reexec", launcher_exe()), 0),
    )
    as_expected = True
    for title, command, code in steps:
        print(f"\n  {title}:")
        _print_command(*command)
        done = shop.call(*command)
        print("".join(f"  {line}\n" for line in done.stdout.splitlines()), end="")
        print(f"  Users get {shop.get()}.")
        as_expected &= (done.returncode, shop.get()) == (code, "v2")
    report = load.stop()
    print(f"\n  {report['failed']} of {report['requests']} requests failed: {report['versions']}")
    return shop.stop() == 0 and as_expected and report["failed"] == 0


def _print_command(*words: object) -> None:
    short = [word.name if isinstance(word, Path) else str(word) for word in words]
    print("  > hotupgrade-launcher.exe", *(f'"{w}"' if " " in w else w for w in short), flush=True)


if __name__ == "__main__":
    sys.exit(main())
