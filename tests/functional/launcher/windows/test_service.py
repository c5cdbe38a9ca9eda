"""The launcher as a Windows service, and `selftest`.

Wine takes no recovery action, so the tests call the command that Windows would.
"""

import json
import re
import socket
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from tests.functional.launcher.windows.launcher import launcher_exe, load_on, server_exe, upgrade
from tests.functional.launcher_process import LAUNCHER, ROOT, until

SERVICES = r"HKLM\SYSTEM\CurrentControlSet\Services"


def service(shop, verb, *arguments, code=0):
    done = shop.wine.run(launcher_exe(), "service", verb, shop.name, *arguments)
    assert done.returncode == code, done.stdout
    return done.stdout


def keys(shop):
    """What the registry has of the service and of its source in the Event Log."""
    names = (shop.name, rf"EventLog\Application\hotupgrade-{shop.name}")
    found = [shop.wine.run("reg", "query", rf"{SERVICES}\{name}") for name in names]
    return [done.stdout for done in found if done.returncode == 0]


@pytest.fixture
def shop(new_shop):
    shop = new_shop()
    shop.log = shop.store / "service.log"
    yield shop
    shop.wine.run(launcher_exe(), "service", "uninstall", shop.name)


@pytest.fixture
def webhook():
    """Its URL, and the messages that it got."""
    messages = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            messages.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(204)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/secret", messages
        server.shutdown()


def test_service_from_install_to_uninstall(shop):
    service(shop, "install", *shop.run_arguments())
    assert "`service uninstall` removes it" in service(
        shop, "install", *shop.run_arguments(), code=1
    )
    service(shop, "start")
    assert shop.get() == "v1"
    assert re.search(r"running\n.*auto\n.*NT SERVICE\\shop", service(shop, "status"))

    load = load_on(shop)
    assert upgrade(shop, "v2").returncode == 0
    shop.must("promote")
    shop.must("reexec", launcher_exe())
    report = load.stop()
    assert (report["failed"], shop.get()) == (0, "v2"), report

    service(shop, "stop")
    assert shop.log.read_text().count("has stopped gracefully") == 3
    assert "stopped\n" in service(shop, "status", code=3)
    service(shop, "start")
    assert shop.get() == "v2"

    assert "so do the versions and the log" in service(shop, "uninstall")
    assert (shop.answers(), keys(shop), (shop.store / "current").exists()) == ("", [], True)
    assert "`service install` creates it" in service(shop, "status", code=1)


def test_failing_service_is_repaired_and_then_reported(shop, webhook):
    url, messages = webhook
    recovery = (
        *("--repair-command", 'echo %HOTUPGRADE_FAILURES% >"re paired" & exit 7'),
        *("--notify-command", "echo %HOTUPGRADE_MESSAGE% >notified"),
        *("--notify-webhook", url),
    )
    service(shop, "install", *shop.run_arguments("--start", "manual", *recovery))
    own, _source = keys(shop)
    assert "secret" not in own + service(shop, "status", code=3)
    with socket.create_server(("127.0.0.1", shop.port)):
        assert "another program does" in service(shop, "start", code=1)
    until("its process ends", lambda: not shop.wine.processes(f"manager {shop.name}"))

    assert "repair command has failed: exit status 7" in service(shop, "recover", 2, code=1)
    assert ((shop.folder / "re paired").read_text().strip(), messages) == ("2", [])
    for _ in range(2):
        until("it serves again", shop.answers)
        with pytest.raises(OSError):
            shop.get("/crash")
    until("the service fails", lambda: "the app has ended with" in shop.log.read_text())
    until("its process ends", lambda: not shop.wine.processes(f"manager {shop.name}"))
    assert "stopped with exit status 2" in service(shop, "status", code=3)

    # Wine keeps no Event Log, but can print the entries.
    done = shop.wine.run(launcher_exe(), "service", "recover", shop.name, 3, WINEDEBUG="+eventlog")
    assert done.returncode == 0, done.stdout
    assert re.search(r"eventlog:ReportEventW .*stays stopped", done.stdout), done.stdout
    (message,) = messages
    assert (message["service"], message["failures"]) == (shop.name, 3)
    assert (shop.folder / "notified").read_text().strip() == message["text"]


def test_start_says_why_the_app_does_not_serve(shop):
    program = server_exe(shop.folder, "v0", "exit")
    listen = ("--listen", f"tcp://127.0.0.1:{shop.port}")
    service(shop, "install", *listen, "--start", "delayed", "--", program)
    said = service(shop, "start", code=1)
    assert "it has stopped with exit status 3" in said
    assert rf"C:\ProgramData\hotupgrade-{shop.name}\service.log" in said


def test_failed_install_leaves_nothing(shop):
    shop.store.mkdir()
    shop.store.chmod(0o777)
    assert "as the store" in service(shop, "install", *shop.run_arguments(), code=1)
    assert (keys(shop), list(shop.store.iterdir())) == ([], [])


def test_service_of_another_program_is_left_alone(shop):
    assert shop.wine.run("sc", "create", shop.name, "binpath=", shop.first).returncode == 0
    assert "belongs to another program" in service(shop, "uninstall", code=1)


def test_events_for_the_event_log_are_ones_that_the_launcher_writes():
    folder = ROOT / LAUNCHER / "internal/windows"
    source = "".join(file.read_text() for file in folder.rglob("*.go"))
    events = re.findall(r'("[^"]+"): +event', (folder / "service/events_windows.go").read_text())
    assert events
    assert [event for event in events if f"logging.Event({event}" not in source] == []


def test_selftest_finds_all_that_upgrades_need(wine):
    done = wine.run(launcher_exe(), "selftest")
    assert done.returncode == 0, done.stdout
    assert "under Wine" in done.stdout
    assert re.search(r"^ok  relay source addresses +127\.0\.0\.\d", done.stdout, re.MULTILINE)
    assert not list(wine.prefix.glob("drive_c/users/*/**/Temp/hotupgrade-selftest-*"))
