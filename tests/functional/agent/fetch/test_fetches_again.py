"""A hiccup of the artifact's source is waited out; what stays as it is ends the fetch at once."""

import hashlib
import http.server
import re
import threading
from pathlib import Path
from typing import Self

import pytest

from hotupgrade_agent.fetch.retry import RetryPolicy
from hotupgrade_agent.fetch.staging import stage
from hotupgrade_agent.store import Store
from hotupgrade_agent.upgrade.failure import Failed
from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.artifact import Artifact, HttpSource, Source
from tests.functional.agent.agent_process import Pod, revision
from tests.functional.launcher_process import free_port, go_server, listens, until

BODY = bytes(range(256)) * 4096
QUICK = RetryPolicy(tries=4, first_pause_seconds=0.01)
CUT, HANG_UP, HANG, OTHER_RANGE = "cut", "hang up", "hang", "other range"


class Faltering:
    """Serves a body; before that each of the faults once: a status, with its reason where that is
    another one, or what befalls the answer.

    ranges: it sends the rest if it is asked for that."""

    def __init__(
        self, body: bytes, *faults: int | str | tuple[int, str], ranges: bool = False
    ) -> None:
        left, ended = list(faults), threading.Event()
        asked: list[str] = []  # from which byte on, by each request
        self.asked, self._ended = asked, ended

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                fault = left.pop(0) if left else ""
                asked.append(self.headers.get("Range", ""))
                if fault == HANG:
                    ended.wait(30)
                if isinstance(fault, int):
                    self.send_error(fault)
                elif isinstance(fault, tuple):
                    self.send_error(*fault)
                elif fault not in (HANG_UP, HANG):
                    self._answer(fault)

            def _answer(self, fault: str) -> None:
                start = int(re.findall(r"\d+", asked[-1])[0]) if ranges and asked[-1] else 0
                self.send_response(206 if start else 200)
                self.send_header("Content-Length", str(len(body) - start))
                first = 1 if fault == OTHER_RANGE else start
                self.send_header("Content-Range", f"bytes {first}-{len(body) - 1}/{len(body)}")
                self.end_headers()
                self.wfile.write(body[start : (start + len(body)) // 2 if fault == CUT else None])

            def log_message(self, *_: object) -> None:
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self._server.server_port}/file"

    def __enter__(self) -> Self:
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self._server.shutdown()
        self._server.server_close()


def artifact(url: str, body: bytes = BODY) -> Artifact:
    source = Source(http=HttpSource(url=url))
    return Artifact(source=source, sha256=hashlib.sha256(body).hexdigest())


def test_one_failed_request_in_one_pod_does_not_fail_the_upgrade(tmp_path: Path) -> None:
    port, file = free_port(), go_server("v2")
    with (
        Faltering(file.read_bytes(), 503) as source,
        Pod(tmp_path, [str(go_server("v1")), f"127.0.0.1:{port}"]) as pod,
    ):
        until("the server listens", lambda: listens("127.0.0.1", port))
        pod.upgrade("r2", source.url, file)
        progress = pod.finished("u-r2")
        assert progress["state"] == "committed", progress


@pytest.mark.parametrize("fault", [408, 429, 500, 503, CUT, HANG_UP])
async def test_hiccup_is_waited_out(fault: int | str, tmp_path: Path) -> None:
    store = Store(tmp_path, 1 << 30)
    with Faltering(BODY, fault, fault) as source:
        program = await stage(artifact(source.url), store, QUICK)
        assert len(source.asked) == 3
    assert (store.root / program.file).read_bytes() == BODY


@pytest.mark.parametrize(
    ("fault", "body", "reason", "why"),
    [
        (403, BODY, FailureReason.FETCH_FAILED, ": 403 Forbidden"),
        (404, BODY, FailureReason.FETCH_FAILED, ": 404 Not Found"),
        ("", b"another", FailureReason.DIGEST_MISMATCH, "the spec says"),
    ],
)
async def test_what_stays_as_it_is_ends_the_fetch_at_once(
    fault: int | str, body: bytes, reason: FailureReason, why: str, tmp_path: Path
) -> None:
    store, wanted = Store(tmp_path, 1 << 30), hashlib.sha256(body).hexdigest()
    with Faltering(BODY, fault) as source, pytest.raises(Failed, match=why) as failed:
        await stage(artifact(source.url, body), store, QUICK)
    assert failed.value.reason is reason
    assert len(source.asked) == 1
    assert not store.partial(wanted).exists()


async def test_host_that_can_be_no_name_ends_the_fetch_at_once(tmp_path: Path) -> None:
    url = "https://artifacts..example.com/app"
    with pytest.raises(Failed, match=re.escape(url)) as failed:
        await stage(artifact(url), Store(tmp_path, 1 << 30), QUICK)
    assert failed.value.reason is FailureReason.FETCH_FAILED


def test_reason_of_a_server_that_is_no_text_is_told_as_far_as_it_is(tmp_path: Path) -> None:
    refusal = "Accès refusé"  # in Latin-1, as http.server sends it
    with (
        Faltering(BODY, (403, refusal)) as source,
        Pod(tmp_path, [str(go_server("v1")), f"127.0.0.1:{free_port()}"]) as pod,
    ):
        pod.upgrade("r2", source.url, go_server("v2"))
        progress = pod.finished("u-r2")
        assert progress["reason"] == "FetchFailed", progress
        assert progress["message"].endswith("403 Acc?s refus?")


def test_step_that_never_succeeds_ends_the_upgrade_and_says_why(tmp_path: Path) -> None:
    port, file = free_port(), go_server("v2")
    app = [str(go_server("v1")), f"127.0.0.1:{port}"]
    with Faltering(file.read_bytes()) as source, Pod(tmp_path, app) as pod:
        until("the server listens", lambda: listens("127.0.0.1", port))
        (pod.store / "revisions" / f"{revision(file)}.json.partial").mkdir()
        pod.upgrade("r2", source.url, file)
        progress = pod.finished("u-r2")
        assert (progress["state"], progress["reason"]) == ("failed", "StoreFull"), progress
        assert "Is a directory" in progress["message"]


async def test_patience_ends_with_the_last_error_and_how_often_it_was_tried(tmp_path: Path) -> None:
    with Faltering(BODY, 500, HANG_UP, 429, 503) as source:
        with pytest.raises(Failed, match="tried 4 times: 503 Service Unavailable"):
            await stage(artifact(source.url), Store(tmp_path, 1 << 30), QUICK)
        assert len(source.asked) == 4


async def test_retries_end_in_time_if_the_source_does_not_respond(tmp_path: Path) -> None:
    retries = RetryPolicy(tries=4, first_pause_seconds=0.01, total_seconds=0.2)
    with Faltering(BODY, HANG) as source, pytest.raises(Failed, match="does not answer in time"):
        await stage(artifact(source.url), Store(tmp_path, 1 << 30), retries)


async def test_rest_of_a_cut_body_is_asked_for_after_each_error(tmp_path: Path) -> None:
    store = Store(tmp_path, 1 << 30)
    with Faltering(BODY, CUT, 503, CUT, ranges=True) as source:
        program = await stage(artifact(source.url), store, QUICK)
    half, most = len(BODY) // 2, len(BODY) * 3 // 4
    assert source.asked == ["", *(f"bytes={at}-{len(BODY) - 1}" for at in (half, half, most))]
    assert (store.root / program.file).read_bytes() == BODY


@pytest.mark.parametrize("fault", [OTHER_RANGE, 416, 501])
async def test_rest_that_is_none_is_not_taken_for_it(fault: int | str, tmp_path: Path) -> None:
    store = Store(tmp_path, 1 << 30)
    with Faltering(BODY, CUT, fault, ranges=True) as source:
        program = await stage(artifact(source.url), store, QUICK)
    assert source.asked == ["", f"bytes={len(BODY) // 2}-{len(BODY) - 1}", ""]
    assert (store.root / program.file).read_bytes() == BODY


async def test_tries_that_bring_a_further_part_are_not_counted(tmp_path: Path) -> None:
    faults: list[int | str] = [500, 500, CUT]
    with Faltering(BODY, *faults * 4, ranges=True) as source:
        await stage(artifact(source.url), Store(tmp_path, 1 << 30), QUICK)
    assert len(source.asked) == 13


async def test_tries_that_bring_the_same_part_again_are_counted(tmp_path: Path) -> None:
    with Faltering(BODY, *[CUT] * 9) as source, pytest.raises(Failed, match="tried 5 times"):
        await stage(artifact(source.url), Store(tmp_path, 1 << 30), QUICK)


@pytest.mark.parametrize("status", [429, 503])
async def test_busy_server_uses_up_no_try(status: int, tmp_path: Path) -> None:
    patient = RetryPolicy(tries=2, first_pause_seconds=0.001, busy_seconds=600)
    with Faltering(BODY, *[status] * 12) as source:
        await stage(artifact(source.url), Store(tmp_path, 1 << 30), patient)
    assert len(source.asked) == 13
