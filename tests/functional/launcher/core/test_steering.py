"""Weights, the hold before the flip, and IPv6."""

from pathlib import Path

from tests.functional.launcher_process import (
    LauncherProcess,
    Load,
    free_port,
    go_server,
    listens,
    until,
)


def counts(url: str, requests: int) -> dict[str, int]:
    report = Load(url, "-requests", str(requests)).finish()
    assert report["failed"] == 0, report
    return dict(report["versions"])


def test_new_version_gets_no_users_while_held_and_then_its_weight(tmp_path: Path) -> None:
    port = free_port()
    url = f"http://127.0.0.1:{port}/"
    with LauncherProcess(tmp_path, [str(go_server("v1")), f"127.0.0.1:{port}"]) as launcher:
        until("the server listens", lambda: listens("127.0.0.1", port))
        launcher.must("upgrade", "--exec", str(go_server("v2")), "--hold", "--probe", url)
        assert set(counts(url, 200)) == {"v1"}
        launcher.must("weight", "25")
        share = counts(url, 10_000)["v2"]
        assert abs(share - 2500) < 217  # 5 standard deviations of a binomial to each side
        launcher.must("weight", "1")
        share = counts(url, 10_000)["v2"]
        assert abs(share - 100) < 50
        launcher.must("weight", "100")
        assert set(counts(url, 200)) == {"v2"}
        launcher.must("rollback")
        assert set(counts(url, 200)) == {"v1"}


def test_ipv6_server_is_upgraded(tmp_path: Path) -> None:
    port = free_port("::1")
    url = f"http://[::1]:{port}/"
    options = ["--rollback-window", "50ms"]
    with LauncherProcess(tmp_path, [str(go_server("v1")), f"[::1]:{port}"], options) as launcher:
        until("the server listens", lambda: listens("::1", port))
        load = Load(url)
        launcher.must("upgrade", "--exec", str(go_server("v2")), "--probe", url)
        until("promotion", lambda: launcher.status()["upgrade"]["state"] == "promoted")
        report = load.stop()
        assert report["failed"] == 0, report
        assert set(counts(url, 100)) == {"v2"}


def test_crashed_app_is_restarted_at_once(tmp_path: Path) -> None:
    port = free_port()
    url = f"http://127.0.0.1:{port}/"
    command = [str(go_server("v1", "crash")), f"127.0.0.1:{port}"]
    with LauncherProcess(tmp_path, command) as launcher:
        until("the restart", lambda: launcher.status().get("restarts", 0) >= 1)
        until("it listens", lambda: launcher.status()["generations"][-1]["state"] == "serving")
        assert set(counts(url, 1)) == {"v1"}
