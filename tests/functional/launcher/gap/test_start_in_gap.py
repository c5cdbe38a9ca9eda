"""A process that starts while clients wait runs at its usual speed, and finds its port free."""

import os
import sys
from pathlib import Path

from tests.functional.launcher.gap.stop_first import Agent, Database, answer
from tests.functional.launcher_process import LauncherProcess, free_pair, odd_server_for_all

CALLS = 2000
# A process waits at each stop for its tracer, and these loops wait for nothing else.
ENTRYPOINT = f"""
report=$1; port=$2; shift 2
work() {{ for i in {{1..{CALLS}}}; do test -e /; done; }}
calls() {{ {{ : <>/dev/tcp/127.0.0.1/$port; }} 2>/dev/null && echo taken || echo free; }}
waits() {{ while read name n; do [[ $name = voluntary* ]] && echo $n; done </proc/self/status; }}
{{
    work; calls; waits
    (work; calls; waits)
    {sys.executable} -c "$PROGRAM" $port $report.sock
}} >$report.$VERSION.start
exec "$@"
"""
PROGRAM = f"""
import os, resource, socket, sys, threading
def check():
    for _ in range({CALLS}):
        os.stat("/")
    tcp = socket.socket().connect_ex(("127.0.0.1", int(sys.argv[1])))
    path = socket.socket(socket.AF_UNIX).connect_ex(sys.argv[2])
    print("free" if tcp and path else "taken")
    print(resource.getrusage(resource.RUSAGE_THREAD).ru_nvcsw)
threading.Thread(target=check).start()
"""


def test_entrypoint_finds_its_port_free_and_does_not_stop_at_other_calls(folder: Path) -> None:
    db = Database(free_pair("0.0.0.0"), folder / "report")
    server = odd_server_for_all(folder, "database", db.port)
    command = ["bash", "-c", ENTRYPOINT, "bash", str(db.file), str(db.port), *server]
    with LauncherProcess(folder, command, env={"PROGRAM": PROGRAM, "VERSION": "v1"}) as launcher:
        agent = Agent(launcher.socket)
        agent.listens_on(2)
        db.load("v2")
        agent.start("v2")
        waiting = db.ask()
        agent.finish("v2")
        assert answer(waiting).startswith("v2 ")
    found = Path(f"{db.file}.v2.start").read_text().split()
    assert found[::2] == ["free"] * 3  # the shell, its child, and a thread of another program
    has_breakpoints = os.uname().machine == "x86_64"
    assert [int(waits) < CALLS / 2 for waits in found[1::2]] == [has_breakpoints] * 3, found
