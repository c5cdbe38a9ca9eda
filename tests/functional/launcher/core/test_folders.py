"""A program that is a folder is replaced by another folder, wherever the command names it."""

import time
from pathlib import Path

import pytest

from tests.functional.launcher.program_folders import App
from tests.functional.launcher_process import replaced, until


def test_folder_is_kept_by_everything_that_starts_the_program_again(tmp_path: Path) -> None:
    app = App(tmp_path)
    with app.launcher as launcher:
        app.serves("1")
        app.upgrade("--hold")
        launcher.must("weight", "100")
        app.serves("2")
        launcher.must("rollback")
        app.serves("1")
        app.upgrade()
        app.serves("2")
        launcher.must("promote")
        replaced(launcher)
        app.serves("2")
        launcher.kill_descendant(launcher.pids()[-1])
        until("a restart", lambda: launcher.status().get("restarts"))
        app.serves("2")
        sha256 = launcher.status()["generations"][-1]["sha256"]
    app.commit(sha256)
    with app.launcher as launcher:  # a new container
        app.serves("2")
        assert launcher.status()["revision"] == "r2"


def test_changed_folder_is_not_run(tmp_path: Path) -> None:
    app = App(tmp_path)
    app.commit("0" * 64)
    with (
        pytest.raises(AssertionError, match=r"ended with 126: (?s:.*)verification"),
        app.launcher as launcher,
    ):
        until("it ends", lambda: not launcher.alive())
    (app.store / "current").unlink()
    with app.launcher as launcher:
        app.serves("1")
        refused = launcher.call(
            "upgrade", "--replace", f"{app.folder}={app.new}", "--sha256", "0" * 64
        )
        assert "verification failed" in refused.stderr
        app.serves("1")


def test_another_image_keeps_the_revision_only_with_the_same_folder(tmp_path: Path) -> None:
    app = App(tmp_path)
    with app.launcher as launcher:
        app.serves("1")
        app.upgrade()
        sha256 = launcher.status()["generations"][-1]["sha256"]
    app.commit(sha256)
    with app.launcher as launcher:
        app.serves("2")
        app.commit(sha256, base=launcher.status()["base"])
    app.launcher.env["HOTUPGRADE_IMAGE"] = "app:1-patched"
    with app.launcher:
        app.serves("2")
    (app.folder / "new-module.js").write_text("")
    until("the file is older than the next container", lambda: is_old(app.folder / "new-module.js"))
    with app.launcher:
        app.serves("1")


def is_old(file: Path) -> bool:
    return time.time() - file.stat().st_ctime > 0.05
