"""Activation mode: descriptors that the app stores are passed to its next process."""

from pathlib import Path

from tests.functional.launcher.modes.activated_server import activated
from tests.functional.launcher_process import launcher_binary, until


def test_next_version_inherits_the_stored_descriptors_until_they_are_removed(
    tmp_path: Path,
) -> None:
    with activated(tmp_path) as launcher:
        launcher.get("/store?state=format+1")
        launcher.get("/store?extra=x")
        launcher.upgraded()
        assert launcher.names() == ["http", "state", "extra"]
        assert launcher.given()["given"][1]["text"] == "format+1"
        launcher.notify("FDSTOREREMOVE=1\nFDNAME=extra")
        launcher.upgraded()
        assert launcher.names() == ["http", "state"]


def test_next_version_inherits_more_descriptors_than_the_soft_limit(tmp_path: Path) -> None:
    with activated(tmp_path) as launcher:
        launcher.get("/store-many?1500")  # the usual soft limit is 1024
        assert launcher.get("/barrier") == "received"
        assert launcher.serving()["stored"] == 1500
        launcher.upgraded()
        assert len(launcher.names()) == 1501


def test_launcher_stores_no_more_descriptors_than_it_can_pass_on(tmp_path: Path) -> None:
    with activated(tmp_path, under=["prlimit", "--nofile=256:256"]) as launcher:
        launcher.get("/store-many?200")
        assert launcher.get("/barrier") == "received"
        stored = launcher.serving()["stored"]
        assert 50 < stored < 200
        assert "the launcher may open 256 files" in launcher.log.read_text()
        launcher.kill_descendant(*launcher.pids())
        until("the restart", lambda: launcher.restarts() == 1)
        until("it serves", lambda: "serving" in launcher.states())
        assert len(launcher.names()) == 1 + stored


def test_stored_descriptors_survive_a_crash(tmp_path: Path) -> None:
    with activated(tmp_path) as launcher:
        launcher.get("/store?state=kept")
        assert launcher.get("/barrier") == "received"
        launcher.kill_descendant(*launcher.pids())
        until("the restart", lambda: launcher.restarts() == 1)
        assert launcher.given()["given"][1]["text"] == "kept"


def test_stored_descriptors_and_messages_survive_a_new_launcher(tmp_path: Path) -> None:
    with activated(tmp_path) as launcher:
        launcher.get("/store?state=kept")
        launcher.must("reexec", str(launcher_binary()))
        launcher.notify("STATUS=still received")
        assert launcher.serving()["says"] == "still received"
        launcher.upgraded()
        assert launcher.given()["given"][1]["text"] == "kept"
