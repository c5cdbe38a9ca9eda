"""The arithmetic of `make bench-chart`, its options, and the pod for the app's own restart."""

import pytest

from bench.chart.installation import CannotMeasure
from bench.chart.options import parse
from bench.chart.own_restart import NEXT, with_both_versions
from bench.chart.protocols import Target, parse_target, scram_final
from bench.chart.table import (
    HEAD,
    ROLLBACK_HEAD,
    Release,
    Restart,
    longest_pause,
    release_figures,
    rollback_row,
    row,
)
from bench.release_picture import Connection
from hotupgrade_api.image_status import ImageConfig

CONFIGS = (
    ImageConfig(ref="db:1", entrypoint=["old.sh"], cmd=["serve"]),
    ImageConfig(ref="db:2", entrypoint=["new.sh"], cmd=["serve"]),
)


def test_gap_lasts_until_a_waiting_connection_is_answered():
    connections = [Connection(0, 0.5), Connection(3, 4.25), Connection(1, 4), Connection(5, 5.5)]
    assert release_figures(connections, True, 9) == Release(3.5, 0, 4, True, 9)


def test_failed_connections_are_counted_and_do_not_end_the_gap():
    failed = [Connection(1, 1, "refused"), Connection(2, 12, "timed out")]
    found = release_figures([Connection(0, 0), Connection(7, 7), *failed], False, 9)
    assert found == Release(7, 2, 4, False, 9)


@pytest.mark.parametrize(("began", "which"), [(0, "first"), (9, "last")])
def test_outage_without_an_answer_on_both_sides_has_no_figure(began, which):
    connections = [Connection(1, 1), Connection(2, 2), Connection(began, began, "refused")]
    with pytest.raises(ValueError, match=f"{which} connection failed: refused"):
        release_figures(connections, True, 9)


def test_pause_of_the_client_does_not_include_its_wait_for_answers():
    assert longest_pause([Connection(3, 9), Connection(0, 9), Connection(1, 1)]) == 2


def test_row_adds_stop_and_start_and_names_hotupgrade_first():
    hot, plain = Release(1.26, 0, 90, True, 14.6), Release(31.84, 150, 200, False, 33.2)
    text = row("db", Restart(0.25, 0.5), hot, plain)
    assert text == "| db | 0.8 | 1.3 / 31.8 | 0 / 150 | yes | 15 / 33 |\n"
    assert text.count("|") == HEAD.splitlines()[0].count("|")


def test_row_has_no_figure_for_a_way_that_failed():
    cells = row("db", None, None, Release(2, 3, 9, False, 4)).strip("| \n").split(" | ")
    assert cells[1:3] == ["not measured", "not measured / 2.0"]
    assert cells[4] == "not measured"


def test_row_of_a_rollback_has_the_ratio_of_the_outages():
    hot, plain = Release(33, 9, 90, False, 35), Release(44, 220, 300, False, 40, False)
    text = rollback_row("db", hot, plain)
    assert text == "| db | 33.0 / 44.0 | 0.75 | 9 / 220 | yes / no |\n"
    assert text.count("|") == ROLLBACK_HEAD.splitlines()[0].count("|")
    assert rollback_row("db", hot, None).split(" | ")[2] == "not measured"


def pod(tag, **more):
    return {"containers": [{"name": "log", "image": "log"}, {"name": "db", "image": tag, **more}]}


def test_own_restart_runs_each_images_command_without_timers():
    hooks = {"postStart": {"exec": {}}, "preStop": {"sleep": {"seconds": 5}}}
    chart = {"args": ["-v"], "readinessProbe": {}, "lifecycle": hooks, "resources": {"limits": {}}}
    both = with_both_versions(pod("db:1", **chart), pod("db:2", **chart), CONFIGS)
    sidecar, old, new = both["containers"]
    assert sidecar == {"name": "log", "image": "log"}
    assert (old["name"], old["image"], old["command"][4:]) == ("db", "db:1", ["old.sh"])
    assert (new["name"], new["image"], new["command"][4:]) == (NEXT, "db:2", ["new.sh"])
    assert (old["lifecycle"], new.get("lifecycle")) == ({"postStart": {"exec": {}}}, None)
    for each in (old, new):
        assert "readinessProbe" not in each
        assert (each["args"], each["resources"]) == (["-v"], {"limits": {}})


def test_values_that_change_no_image_are_refused():
    with pytest.raises(CannotMeasure, match="change the image of 0 containers"):
        with_both_versions(pod("db:1"), pod("db:1"), CONFIGS)


def test_url_names_protocol_login_service_and_request():
    found = parse_target("http://me:a%40b@{release}-web:80/query?q=1")
    assert found == Target("http", "{release}-web", 80, "me", "a@b", "/query?q=1", "")


@pytest.mark.parametrize(
    ("wrong", "message"),
    [
        ("--url=ftp://db:21", "its scheme is 'ftp': must be one of http,"),
        ("--url=redis://db", "must name a Service and its port"),
        ("--workload=db", "--workload is 'db': must be deployment/NAME"),
        ("--per-second=0", "--per-second is 0: must be 1 to 8"),
    ],
)
def test_wrong_option_is_explained(wrong, message, capsys):
    right = ["db", "--old=tag=1", "--new=tag=2", "--workload=statefulset/db", "--url=redis://db:1"]
    with pytest.raises(SystemExit):
        parse([*right, wrong])
    assert message in capsys.readouterr().err


def test_scram_gives_the_proof_of_rfc_7677():
    nonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
    challenge = f"r={nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
    final = scram_final("pencil", "n=user,r=rOprNGfwEbeRWgbNEkqO", challenge)
    assert final == f"c=biws,r={nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
