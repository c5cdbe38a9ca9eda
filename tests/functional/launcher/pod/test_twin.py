"""Two launchers move the app between the app's container and the twin."""

import hashlib
import http.client
import json
import os
import signal
import socket
import sys
import urllib.request
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.functional.launcher.launcher_pair import Container, children, living, pod, server
from tests.functional.launcher.modes.activated_server import SERVER as ACTIVATED
from tests.functional.launcher.odd import answer_of, ask_slowly
from tests.functional.launcher.sockets.datagrams import Flow, Traffic, asked_once
from tests.functional.launcher.sockets.flow_tables import grown_table
from tests.functional.launcher.sockets.unix_clients import unix_load
from tests.functional.launcher.sockets.unix_clients import versions as versions_at
from tests.functional.launcher_process import (
    Load,
    free_port,
    listens,
    odd_server_for_all,
    server_port,
    until,
    versions,
)
from tests.third_party.installed import installed
from tests.third_party.nginx_config import answering, nginx_config

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make the namespaces")

Pod = tuple[Container, Container]
USER, OTHER_USER = 4711, 4712
MOVE = {"keptConnections": "Move"}


@pytest.fixture
def containers(folder: Path) -> Iterator[Pod]:
    with pod(folder) as made:
        yield made


@pytest.fixture
def port(containers: Pod, folder: Path) -> int:
    """v1 serves on it in the app's container. The twin is idle, and has v2."""
    (app, twin), chosen = containers, free_port()
    app.run(server(folder, "v1", f"127.0.0.1:{chosen}"))
    twin.run(server(folder, "v2", f"127.0.0.1:{chosen}"), "r2")
    app.serves()
    return chosen


def url(port: int) -> str:
    return f"http://127.0.0.1:{port}/"


def test_idle_launcher_leaves_no_socket_that_the_next_user_cannot_replace(
    containers: Pod, folder: Path
) -> None:
    _, twin = containers
    twin.run(server(folder, "v1"), user=USER)
    twin.becomes("idle")
    twin.signal(signal.SIGTERM)
    assert (twin.exit_code(), twin.socket.exists()) == (0, False)


def probed(port: int, mark: dict[str, int]) -> str:
    with closing(socket.socket()) as probe:
        probe.settimeout(20)
        probe.setsockopt(socket.IPPROTO_IP, socket.IP_TOS, mark["tos"])
        probe.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, mark["ttl"])
        probe.connect(("127.0.0.1", port))
        probe.sendall(b"GET / HTTP/1.0\r\n\r\n")
        return answer_of(probe)


def slots(container: Container) -> list[int]:
    found = living(container.say("status"))
    return [sum(len(each["slots"]) for each in g.get("sockets", [])) for g in found]


def assert_none_failed(load: Load) -> None:
    report = load.stop()
    assert report["failed"] == 0, report


def test_app_moves_to_the_twin_and_back_without_a_failed_request(
    containers: Pod, port: int, folder: Path
) -> None:
    app, twin = containers
    idle = twin.say("status")
    assert (idle["pairing"]["part"], idle["revision"], living(idle)) == ("idle", "r2", [])
    mounted = set(idle["pairing"]["mountedFiles"])
    assert mounted & {f"{folder}/private", f"{folder}/private/file"} == {f"{folder}/private/file"}
    load = Load(url(port))
    status = twin.take(app, "u1", revision="r2", version="2")
    old, new = living(status)
    assert (status["pairing"]["part"], status["revision"]) == ("taking", "image")
    assert (old["remote"], old["revision"], "pid" in old) == (True, "image", False)
    assert (probed(port, old["probe"]), probed(port, new["probe"])) == ("v1", "v2")
    assert app.say("status")["pairing"]["part"] == "giving"
    for weight, expected in ((0, {"v1"}), (50, {"v1", "v2"}), (100, {"v2"}), (0, {"v1"})):
        twin.say("weight", upgrade="u1", weight=weight)
        assert versions(url(port), 40) == expected
    for figures in living(twin.say("status", measure=True)):
        assert figures["rssBytes"] > 0 and figures["accepted"] > 0
    slow = ask_slowly(port, "?for=1500ms")
    twin.say("promote", upgrade="u1")
    assert living(app.becomes("idle")) == []
    assert answer_of(slow) == "v1"
    assert twin.serves()["version"] == "2"

    app.run(server(folder, "v2", f"127.0.0.1:{port}"), "r2")
    assert app.say("status")["pairing"]["part"] == "idle"
    app.move(twin, "return", revision="r2-3")
    assert_none_failed(load)
    status = app.say("status")
    assert (status["revision"], status["base"]["image"]) == ("r2-3", "app:1")
    assert versions(url(port)) == {"v2"}


@pytest.mark.parametrize("retire", [False, True])
def test_rollback_leaves_the_twin_idle(containers: Pod, port: int, retire: bool) -> None:
    app, twin = containers
    load = Load(url(port))
    before = living(twin.take(app, "u1"))[0]["number"]
    twin.say("weight", upgrade="u1", weight=100)
    if retire:
        twin.say("retire", upgrade="u1")
        twin.wait_for("the old process' exit", lambda status: len(living(status)) == 1)
    twin.say("rollback", upgrade="u1", reason="ProbeFailed")
    assert twin.becomes("idle")["upgrade"]["reason"] == "ProbeFailed"
    assert (living(app.serves())[0]["number"] != before) == retire
    assert_none_failed(load)
    assert versions(url(port)) == {"v1"}
    assert twin.say("start", upgrade="u1")["pairing"]["part"] == "idle"


@pytest.mark.long_cases("app-dark", "twin-promoted", "old process-promoted", "new process-dark")
@pytest.mark.parametrize("step", ["dark", "flipped", "promoted"])
@pytest.mark.parametrize("victim", ["app", "twin", "old process", "new process"])
def test_a_version_serves_after_a_kill(containers: Pod, port: int, step: str, victim: str) -> None:
    app, twin = containers
    twin.take(app, "u1", handoff={"lameDuckSeconds": 30})
    with closing(ask_slowly(port, "?for=30s")):  # so that the drain is still under way
        until("its accept", lambda: living(app.say("status", measure=True))[0].get("connections"))
        if step != "dark":
            twin.say("weight", upgrade="u1", weight=100)
        if step == "promoted":
            twin.say("promote", upgrade="u1")
            app.wait_for("the drain", lambda status: living(status)[0]["state"] == "draining")
        kills = {"app": app.kill, "twin": twin.kill}
        {**kills, "old process": app.kill_app, "new process": twin.kill_app}[victim]()
        assert listens("127.0.0.1", port)
    survivor = app if victim == "twin" else twin
    survivor.wait_for("the exit", lambda s: len(s["generations"]) > len(living(s)))
    if (victim, step) == ("app", "dark"):
        twin.say("promote", upgrade="u1")
    old_serves = {
        "app": False,
        "twin": True,
        "old process": step == "dark",
        "new process": step != "promoted",
    }[victim]
    assert versions(url(port)) == {"v1" if old_serves else "v2"}


def test_apps_launcher_starts_the_app_when_nobody_has_it(
    containers: Pod, port: int, folder: Path
) -> None:
    app, twin = containers
    twin.move(app, "u1")
    record = {"revision": "r3", "version": "3", "ownProgram": True, "program": {}}
    (folder / "store/current").write_text(json.dumps(record))
    twin.kill()
    assert app.say("status")["pairing"]["part"] == "alone"
    status = app.serves()
    assert (status["revision"], "superseded" in status) == ("image", False)
    assert versions(url(port)) == {"v1"}
    app.run(server(folder, "v2", f"127.0.0.1:{port}"), "r3")
    assert app.serves()["version"] == "3"


def test_taker_gives_up_an_unproven_version_after_the_giver_has_ended(
    containers: Pod, port: int, folder: Path
) -> None:
    app, twin = containers
    twin.take(app, "u1")
    app.run(server(folder, "v1", f"127.0.0.1:{port}"))
    assert twin.becomes("idle")["upgrade"]["reason"] == "ResourceShortage"
    app.serves()
    assert versions(url(port)) == {"v1"}


@pytest.mark.parametrize("mode", ["transparent", "activation"])
def test_giver_reports_a_crash_while_the_taker_is_frozen(
    containers: Pod, folder: Path, mode: str
) -> None:
    (app, twin), port = containers, free_port()
    command, options = server(folder, "v1", f"127.0.0.1:{port}"), []
    if mode == "activation":
        command = [sys.executable, ACTIVATED]
        options = ["--mode=activation", f"--listen=http=tcp://127.0.0.1:{port}"]
    for container in containers:
        container.run(command, options=options, capable=True)
    app.serves()
    twin.take(app, "u1")
    twin.signal(signal.SIGSTOP)
    app.kill_app()
    app.wait_for("the crash", lambda s: 1 not in [g["number"] for g in living(s)])
    twin.signal(signal.SIGCONT)
    twin.wait_for(
        "the restart", lambda s: "serving" in [g["state"] for g in living(s) if g["number"] != 1]
    )
    twin.say("rollback", upgrade="u1")
    twin.becomes("idle")
    app.serves()
    with urllib.request.urlopen(url(port), timeout=20) as answer:
        assert answer.status == 200


@pytest.mark.long  # the link's timeout is a minute
def test_dark_taker_exits_if_the_giver_freezes_in_its_turn(
    containers: Pod, port: int, folder: Path
) -> None:
    app, twin = containers
    # A traced process would freeze with its launcher.
    app.run(server(folder, "v1", f"127.0.0.1:{port}"), options=["--calls-itself=false"])
    app.serves()
    one, other = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with one, other:
        app.say("give", one)
        twin.say("start", other, upgrade="u1")
        app.wait_for("the start", lambda s: "listening" in [g["state"] for g in living(s)])
        app.signal(signal.SIGSTOP)
        one.send(b'\x01{"Kind": "turn", "Report": {}}')  # as if it had just asked for one
    assert twin.process
    assert twin.process.wait(300) == 1
    assert "is stalled" in twin.log.read_text()
    assert not twin.socket.exists()
    assert versions(url(port)) == {"v1"}
    app.signal(signal.SIGCONT)
    app.serves()
    assert versions(url(port)) == {"v1"}


def test_commands_are_refused_with_the_reason_and_reexec_keeps_the_part(
    containers: Pod, port: int, folder: Path
) -> None:
    app, twin = containers
    launcher = folder / "launcher"
    reexec = {"file": str(launcher), "sha256": hashlib.sha256(launcher.read_bytes()).hexdigest()}
    one, other = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with one, other:
        assert twin.ask("start", upgrade="u1")["error"]["code"] == "Conflict"
        assert twin.ask("give", one)["error"]["code"] == "Busy"
        assert app.ask("give")["error"]["code"] == "Invalid"
        assert twin.say("reexec", **reexec)["pairing"]["part"] == "idle"
        assert app.say("reexec", **reexec)["pairing"]["part"] == "alone"
        twin.take(app, "u1")
        assert twin.say("start", other, upgrade="u1")["upgrade"]["state"] == "listening"
        for container in containers:
            assert container.ask("give", one)["error"]["code"] == "Busy"
            assert container.ask("start", upgrade="u2")["error"]["code"] == "Busy"
            assert container.ask("reexec", **reexec)["error"]["code"] == "Busy"
    twin.say("promote", upgrade="u1")
    app.becomes("idle")
    twin.serves()
    assert twin.say("reexec", **reexec)["pairing"]["part"] == "alone"
    assert app.say("reexec", **reexec)["pairing"]["part"] == "idle"  # the twin has kept its lock
    assert versions(url(port)) == {"v2"}
    app.signal(signal.SIGWINCH)
    assert app.exit_code() == 0


@pytest.mark.parametrize("first", [0, 1])
def test_stop_signal_ends_only_the_own_processes(containers: Pod, port: int, first: int) -> None:
    app, twin = containers
    twin.take(app, "u1")
    twin.say("weight", upgrade="u1", weight=50)
    containers[first].signal(signal.SIGTERM)
    assert containers[first].exit_code() == 0
    containers[1 - first].wait_for("the exit", lambda status: len(living(status)) == 1)
    assert versions(url(port)) == {"v1" if first else "v2"}


def test_stopped_container_leaves_the_shared_path_to_the_other(
    containers: Pod, folder: Path
) -> None:
    app, twin = containers
    path = folder / "shared.sock"
    app.run(server(folder, "v1", f"unix:{path}"))
    twin.run(server(folder, "v2", f"unix:{path}"), "r2")
    app.serves()
    twin.take(app, "u1")
    twin.say("weight", upgrade="u1", weight=100)
    app.signal(signal.SIGTERM)  # the server unlinks its path at the exit
    assert app.exit_code() == 0
    twin.serves()
    assert versions_at(path) == {"v2"}


def test_forwarded_connection_delays_the_part_idle_only_for_the_drain_time(
    containers: Pod, port: int, folder: Path
) -> None:
    app, twin = containers
    twin.run(server(folder, "v2", f"127.0.0.1:{port}"), "r2", ["--drain=500ms"])
    twin.take(app, "u1")
    twin.say("weight", upgrade="u1", weight=100)
    twin.kill_app(signal.SIGSTOP)
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=20)) as client:
        client.request("GET", "/")
        twin.kill_app()
        assert client.getresponse().read() == b"v1\n"
        twin.becomes("idle")


def test_deleted_pod_finishes_the_requests_of_both_versions(containers: Pod, port: int) -> None:
    app, twin = containers
    twin.take(app, "u1", handoff={"drainSeconds": 0.1})  # the pod's grace period applies instead
    requests = []
    for weight in (0, 100):
        twin.say("weight", upgrade="u1", weight=weight)
        requests.append(ask_slowly(port, "?for=1s"))
    until("both accept", lambda: connections(twin) == [1, 1])
    for container in containers:
        container.signal(signal.SIGTERM)
    assert [answer_of(request) for request in requests] == ["v1", "v2"]
    assert [container.exit_code() for container in containers] == [0, 0]


def connections(container: Container) -> list[int]:
    return [g.get("connections", 0) for g in living(container.say("status", measure=True))]


def test_kept_connections_move_in_both_directions(containers: Pod, port: int) -> None:
    app, twin = containers
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=20)) as client:

        def answer() -> str:
            client.request("GET", "/")
            return client.getresponse().read().decode().strip()

        def usage(name: str) -> int:
            answer()
            return int(twin.say("status", measure=True)["upgrade"].get(name, 0))

        twin.take(app, "u1", handoff=MOVE)
        until("it stays", lambda: usage("staying") == usage("unproven") == 1)
        twin.say("weight", upgrade="u1", weight=100)
        until("it arrives", lambda: usage("arrived") == 1)
        assert answer() == "v2"
        assert living(twin.say("status", measure=True))[0]["moved"] == 1
        twin.say("weight", upgrade="u1", weight=0)
        until("it returns", lambda: answer() == "v1")


@pytest.mark.parametrize("mode", ["transparent", "activation"])
def test_all_kinds_of_sockets_move_to_images_with_other_users(
    containers: Pod, folder: Path, mode: str
) -> None:
    app, twin = containers
    port, udp, path = free_port(), server_port(), folder / "shared.sock"
    addresses = [f"127.0.0.1:{port}", f"udp:127.0.0.1:{udp}", f"unix:{path}"]
    addresses += [f"unix:{folder}/private/own.sock", f"unix:@{folder}"]
    options = []
    if mode == "activation":
        listens_on = [f"tcp://127.0.0.1:{port}", f"udp://127.0.0.1:{udp}", f"unix://{path}"]
        options = ["--mode=activation", *(f"--listen={address}" for address in listens_on)]
        addresses = ["fd:3", "udp:fd:4", "fd:5"]

    def run(container: Container, version: str, user: int) -> None:
        container.run(server(folder, version, *addresses), version, options, user)

    run(app, "v1", 0)
    app.serves()
    until("the path", path.exists)
    path.chmod(0o777)
    loads = [Load(url(port), "-rate", "100"), unix_load(path, "-rate", "100")]
    traffic = Traffic(udp, pause=0.02)
    try:
        run(twin, "v2", USER)
        twin.take(app, "bad")
        twin.say("weight", upgrade="bad", weight=100)
        assert (versions_at(path), path.stat().st_mode & 0o777) == ({"v2"}, 0o777)
        twin.say("rollback", upgrade="bad")
        twin.becomes("idle")
        app.serves()
        assert (versions(url(port)), versions_at(path)) == ({"v1"}, {"v1"})
        moves = [(twin, app, "v2", USER), (app, twin, "v1", OTHER_USER), (twin, app, "v2", 0)]
        for taker, giver, version, user in moves:
            run(taker, version, user)
            taker.move(giver, f"to-{user}")
            assert (versions(url(port)), versions_at(path)) == ({version}, {version})
            assert asked_once(udp) == version
    finally:
        answers, reports = traffic.stop(), [load.stop() for load in loads]
    assert [report["failed"] for report in reports] == [0, 0], reports
    assert set(answers) == {"v1", "v2"}
    if mode == "transparent":
        assert versions_at(f"@{folder}") == {"v2"}
        assert len(living(twin.say("status"))[0]["sockets"]) == len(addresses)


def test_other_user_cannot_take_a_path_in_a_sticky_folder(containers: Pod, folder: Path) -> None:
    app, twin = containers
    path = folder / "sticky/app.sock"
    path.parent.mkdir()
    path.parent.chmod(0o1777)
    app.run(server(folder, "v1", f"unix:{path}"), user=USER)
    twin.run(server(folder, "v2", f"unix:{path}"), "r2", user=OTHER_USER)
    app.serves()
    twin.take(app, "u1")
    failed = twin.becomes("idle")["upgrade"]
    assert (failed["reason"], "sticky bit" in failed["message"]) == ("NotHotCapable", True)
    assert versions_at(path) == {"v1"}


def test_stored_descriptors_move_and_survive_a_crash_meanwhile(containers: Pod) -> None:
    app, twin = containers
    port = free_port()

    def get(path: str) -> str:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=20) as answer:
            return str(answer.read().decode())

    for container in containers:
        options = ["--mode=activation", f"--listen=http=tcp://127.0.0.1:{port}"]
        container.run([sys.executable, ACTIVATED], options=options, capable=True)
    app.serves()
    get("/store?state=kept")
    get("/barrier")
    twin.take(app, "u1")
    app.kill_app()
    status = twin.wait_for("the restart", lambda s: s["upgrade"]["replaces"] != 1)
    assert status["upgrade"]["state"] == "listening"
    assert json.loads(get("/given"))["given"][1]["text"] == "kept"
    twin.say("promote", upgrade="u1")
    app.becomes("idle")
    assert json.loads(get("/given"))["given"][1]["text"] == "kept"


def test_nginx_with_a_listener_for_each_worker_moves_and_reloads_meanwhile(
    containers: Pod, folder: Path
) -> None:
    app, twin = containers
    port, own = free_port(), folder / "private"

    def configure(version: str, workers: int) -> Path:
        text = nginx_config(own, answering(f"127.0.0.1:{port} reuseport", version), daemon="off")
        text = text.replace("user root;", "").replace("processes 2", f"processes {workers}")
        (folder / f"{version}.conf").write_text(text)
        return folder / f"{version}.conf"

    def run(container: Container, version: str, workers: int, user: int) -> None:
        command = [installed("nginx"), "-c", str(configure(version, workers)), "-e", "stderr"]
        container.run(command, version, ["--stop-signal=SIGQUIT"], user)

    run(app, "v1", 2, USER)
    app.serves()
    load = Load(url(port))
    run(twin, "v2", 80, OTHER_USER)
    twin.take(app, "too-many")
    failed = twin.becomes("idle")["upgrade"]
    assert (failed["reason"], "spare" in failed["message"]) == ("NotHotCapable", True)
    app.serves()
    run(twin, "v2", 3, OTHER_USER)
    twin.take(app, "u1")
    configure("v1", 4)
    app.signal(signal.SIGHUP)
    until("the new listeners", lambda: slots(twin) == [4, 3])
    assert versions(url(port), 40) == {"v1"}
    twin.say("promote", upgrade="u1")
    app.becomes("idle")
    assert_none_failed(load)
    assert versions(url(port), 40) == {"v2"}


def test_udp_flow_stays_with_the_old_process_until_its_drain(containers: Pod, folder: Path) -> None:
    app, twin = containers
    port = server_port()
    for container, version in ((app, "v1"), (twin, "v2")):
        command = server(folder, version, f"udp:127.0.0.1:{port}")
        container.run(command, version, ["--flow-idle=100ms"], capable=True)
    assert living(app.serves())[0]["sockets"][0]["steering"] == "flows"
    flow = Flow(port)
    with flow.socket:
        assert flow.ask() == "v1"
        twin.take(app, "u1")
        twin.say("weight", upgrade="u1", weight=100)
        assert (flow.ask(), asked_once(port)) == ("v1", "v2")
        twin.say("promote", upgrade="u1")
        app.becomes("idle")
        assert flow.ask() == "v2"


def test_table_of_flows_that_grows_during_a_move_reaches_both_launchers(
    containers: Pod, folder: Path
) -> None:
    app, twin = containers
    port = server_port()
    command = odd_server_for_all(folder, "binds_a_port_for_each_query", port)
    for container, version in ((app, "v1"), (twin, "v2")):
        container.run(command, version, env={"VERSION": version}, capable=True)
    app.serves()
    until("the last address", lambda: asked_once(port, host="127.0.0.4"))
    twin.take(app, "u1")
    flows = grown_table(port, "127.0.0.4", *children(app.process.pid))
    twin.say("weight", upgrade="u1", weight=100)
    assert asked_once(port, host="127.0.0.4") == "v2"
    assert {flow.ask() for flow in flows} == {"v1"}
    for flow in flows:
        flow.socket.close()


def test_launcher_that_may_chown_needs_no_spare_sockets(containers: Pod, folder: Path) -> None:
    app, twin = containers
    port = free_port()
    command = odd_server_for_all(folder, "many_listeners_on_one_port", port)
    app.run(command, user=USER, env={"VERSION": "v1", "COUNT": "1"})
    twin.run(command, "r2", env={"VERSION": "v2", "COUNT": "80"}, capable=True)
    app.serves()
    twin.move(app, "u1")
    until("all listeners", lambda: slots(twin) == [80])
    assert versions(url(port)) == {"v2"}


def test_more_slots_than_one_message_holds_move(containers: Pod, folder: Path) -> None:
    app, twin = containers
    port = free_port()
    command = odd_server_for_all(folder, "many_listeners_on_one_port", port)

    app.run(command, env={"VERSION": "v1", "COUNT": "260"})
    twin.run(command, "r2", env={"VERSION": "v2", "COUNT": "2"})
    app.serves()
    until("all listeners", lambda: slots(app) == [260])
    twin.take(app, "u1")
    until("all listeners of both", lambda: slots(twin) == slots(app) == [260, 2])
    twin.kill()
    app.serves()
    assert versions(url(port), 100) == {"v1"}


@pytest.mark.parametrize(("ignore", "reason"), [(False, "MemoryHeadroom"), (True, "OutOfMemory")])
def test_memory_limit_of_the_pod_applies_to_a_move(
    containers: Pod, port: int, folder: Path, ignore: bool, reason: str
) -> None:
    app, twin = containers
    limit = {"HOTUPGRADE_SHARED_MEMORY_BYTES": str(1 << 20)}
    twin.run(server(folder, "v2", f"127.0.0.1:{port}"), "r2", env=limit)
    twin.take(app, "u1", ignoreMemory=ignore)
    upgrade = twin.becomes("idle")["upgrade"]
    assert upgrade["reason"] == reason
    assert ("of the pod's memory" in upgrade.get("conflict", "")) == ignore
    app.serves()
    assert versions(url(port)) == {"v1"}
