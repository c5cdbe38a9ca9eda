"""hotupgrade-update.exe with the launcher for Windows."""

import json
import subprocess
from pathlib import Path

from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher.launcher_store import digest
from tests.functional.launcher.windows.launcher import Shop, server_exe
from tests.functional.launcher.windows.wine import COMMAND_SECONDS
from tests.functional.launcher_process import LAUNCHER, Load, go_build, until


def begin(shop: Shop, file: Path, url: str, window: str) -> subprocess.Popen[bytes]:
    return shop.wine.start(
        go_build(LAUNCHER, "hotupgrade-update", "./cmd/hotupgrade-update", system="windows"),
        *("--socket", shop.name, "--probe", f"{shop.url}/health", "--sha256", digest(file)),
        *("--probe-period", "100ms", "--probe-timeout", "20s", "--rollback-window", window),
        *("--audit", shop.folder / "audit", url),
        log=shop.log,
    )


def end(shop: Shop, update: subprocess.Popen[bytes]) -> tuple[int, str]:
    """The exit status, and the text of the audit line."""
    code = update.wait(COMMAND_SECONDS)
    return code, json.loads((shop.folder / "audit").read_text().splitlines()[-1])["text"]


def test_update_fails_no_request_and_survives_a_restart(new_shop):
    shop = new_shop()
    shop.start()
    v2 = server_exe(shop.folder, "v2")
    with Artifacts({"shop": v2}) as files:
        load = Load(shop.url, "-rate", "50")
        code, text = end(shop, begin(shop, v2, f"{files.url}/shop", "300ms"))
        assert (code, load.stop()["failed"], shop.get()) == (0, 0, "v2"), text
    assert not list(shop.wine.prefix.rglob("hotupgrade-update-*"))  # the temporary folder
    shop.kill()
    shop.start()
    assert shop.get() == "v2"
    code, text = end(shop, begin(shop, v2, f"{files.url}/shop", "300ms"))
    assert (code, text.startswith("unchanged")) == (0, True), text


def test_version_that_fails_in_the_window_is_rolled_back(new_shop):
    shop = new_shop("relay")
    shop.start()
    v2 = server_exe(shop.folder, "v2")
    with Artifacts({"shop.exe": v2}) as files:
        arguments = (shop, v2, f"{files.url}/shop.exe", "100s")
        update = begin(*arguments)
        until("the flip", lambda: shop.answers() == "v2")
        busy = "Busy: another update of this server is under way"
        assert end(shop, begin(*arguments)) == (1, busy)
        shop.get("/go-down")
        code, text = end(shop, update)
    assert (code, shop.get()) == (1, "v1")
    assert text.startswith("ProbeFailed: in the rollback window")
    assert text.endswith("answered 503, expected 200 to 399; the old version serves")
