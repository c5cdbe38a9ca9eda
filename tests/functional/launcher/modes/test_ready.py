"""--ready notify in transparent mode: a new version must listen and send READY=1."""

from pathlib import Path

from tests.functional.launcher_process import LauncherProcess, Load, free_port, go_server, until


def test_new_version_is_ready_once_it_sends_ready_1(tmp_path: Path) -> None:
    port = free_port()
    command = [str(go_server("v1")), f"127.0.0.1:{port}"]
    options = ["--ready", "notify", "--rollback-window", "50ms"]
    with LauncherProcess(tmp_path, command, options) as launcher:
        until("the server is ready", lambda: launcher.states() == ["serving"])
        assert launcher.status()["generations"][0]["says"] == "v1 serves"
        load = Load(f"http://127.0.0.1:{port}/")
        mute = str(go_server("v2", "unready"))
        refused = launcher.call("upgrade", "--exec", mute, "--ready-timeout", "1s")
        launcher.must("upgrade", "--exec", str(go_server("v3")))
        until("promotion", lambda: launcher.status()["upgrade"]["state"] == "promoted")
        report = load.stop()
        assert launcher.status()["mode"] == "transparent"
    assert refused.returncode == 1
    assert "NotReady: the new process did not say READY=1" in refused.stderr
    assert report["failed"] == 0, report
    assert set(report["versions"]) == {"v1", "v3"}
