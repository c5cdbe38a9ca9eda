"""Decides which pod's log goes into status.failureLog, and which lines of it. It does no IO.

The old and the new process write to the same output of their container, and nothing is put between
an app and its output. So the new process's lines can only be told by their time, and by how they
differ from what the old process wrote before.
"""

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.plain_text import plain
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.upgrade_record import FailureLog
from hotupgrade_operator.objects.crash_line import LAUNCHER_LOG_PREFIX, crash_line
from hotupgrade_operator.objects.kube.timestamps import format_exact_time
from hotupgrade_operator.release.model.revisions import Rejection
from hotupgrade_operator.release.model.wanted import Wanted

MAX_LINE_CHARACTERS = 500
MAX_CHARACTERS = 16_000
TRACE_LINES = 200  # the cause of a crash stands before its stack trace
LATE_SECONDS = 0.5  # a line gets its time when the container runtime reads it
# Events of the launcher. A pod keeps its launcher, and that of 0.5.0 logs "taken back".
ROLLED_BACK = re.compile('"event":"(rolled|taken) back"')
STARTED = re.compile('"event":"started"')
ANY_EVENT = re.compile(re.escape(LAUNCHER_LOG_PREFIX))
BEFORE = timedelta(seconds=60)  # shows what the old process usually writes
WORD_WITH_DIGIT = re.compile(r"(?<![\w.:/+-])(?=[A-Za-z_.:/+-]*\d)[\w.:/+-]+")
# With other reasons, no new process has run.
PROCESS_REASONS = (
    FailureReason.START_FAILED,
    FailureReason.PROCESS_EXITED,
    FailureReason.NOT_READY,
    FailureReason.PROBE_FAILED,
    FailureReason.OUT_OF_MEMORY,
)


@dataclass(frozen=True)
class Line:
    time: datetime
    text: str


def with_failure_log(
    wanted: Wanted, rejection: Rejection | None, after: HotUpgradeStatus, now: datetime
) -> HotUpgradeStatus:
    """Names the log to read after a rejection. The next upgrade removes it."""
    last = after.upgrades[-1].number if after.upgrades else 0
    log = after.failure_log
    if rejection is not None:
        log = replace(_failed_pod(wanted, rejection, now), upgrade=last)
    is_kept = wanted.spec.failure_log_lines and log.pod and log.upgrade == last
    return replace(after, failure_log=log if is_kept else FailureLog())


def read_lines(raw: bytes) -> list[Line]:
    """Parses what the kubelet returns with timestamps=true."""
    lines = []
    for line in raw.decode(errors="replace").split("\n"):
        time, _, text = line.partition(" ")
        try:
            moment = datetime.fromisoformat(time)
        except ValueError:
            continue  # cut off by limitBytes, or a remark of the kubelet
        if moment.tzinfo is not None:
            lines.append(Line(moment, text.rstrip("\r").lstrip("\ufeff")))
    return lines


def with_lines(
    log: FailureLog, before: Sequence[Line], during: Sequence[Line], max_lines: int
) -> FailureLog:
    """Picks the unusual lines of the time `during` the upgrade, by those from `before` it."""
    since, until = map(datetime.fromisoformat, (log.since, log.until))
    # After a stop, the previous version starts again at once, and its lines are not the cause.
    ended = until - timedelta(seconds=LATE_SECONDS)
    until = min([until, *(time for time in _later_starts(during, since) if time > ended)])
    usual = _usual_shapes([line.text for line in before if line.time < since])
    texts = [
        text
        for line in during
        if since <= line.time <= until
        and (text := line.text.partition(LAUNCHER_LOG_PREFIX)[0]).strip()
    ]
    unusual = [text for text in texts if _shape(text) not in usual]
    lines = _last_lines(unusual, max_lines)
    if lines:
        shared = "" if log.twin else "; an old process shares its output"
        note = f"the container's last lines until the failure{shared}"
    else:
        note = "no line of the new process was found"
    if left_out := len(texts) - len(unusual):
        note += f"; {left_out} lines like those before the upgrade are left out"
    return replace(log, note=note, lines=lines)


def last_line(lines: Sequence[Line], since: str, is_alone: bool = False) -> str:
    """Returns the `crash_line` of a process that the launcher has rolled back, and whose upgrade
    began at `since`. `is_alone` means that no other version has run in its container."""
    ends = [each.time for each in lines if _is_event(each.text, ROLLED_BACK)]
    ends = [each.time for each in lines] if is_alone else ends
    if not ends:
        return ""
    # The runtime reads stdout and stderr separately, so the app's line may come after that one.
    until = _time(ends[-1].timestamp() + LATE_SECONDS)
    log = with_lines(FailureLog(since=since, until=until), lines, lines, TRACE_LINES)
    return crash_line(log.lines)


def _failed_pod(wanted: Wanted, rejection: Rejection, now: datetime) -> FailureLog:
    """If the analysis or the deadline is the reason, any pod that has run the revision will do."""
    if rejection.pod and rejection.reason not in PROCESS_REASONS:
        return FailureLog()
    for pod in wanted.pods:
        progress = pod.progress
        if rejection.pod not in ("", pod.name):
            continue
        if progress is not None and progress.revision == rejection.revision:
            end = (progress.finished_at if progress.reason else 0.0) or now.timestamp()
            since, until = _time(progress.started_at), _time(end + LATE_SECONDS)
            twin = pod.twin.twin if pod.twin else None
            name = twin.name if twin and twin.version.upgrade == progress.id else ""
            return FailureLog(pod=pod.name, twin=name, since=since, until=until)
        is_fresh = pod.started_with == rejection.revision or pod.origin == wanted.target.image != ""
        if is_fresh and pod.created and not pod.ready:
            return FailureLog(pod=pod.name, since=pod.created, until=format_exact_time(now))
    return FailureLog()


def _last_lines(texts: Sequence[str], max_lines: int) -> list[str]:
    """Keeps the cause of a crash also if its stack trace is longer than the limits."""
    cause, lines = _shorten(crash_line(texts)), [_shorten(text) for text in texts[-max_lines:]]
    while sum(map(len, lines)) > MAX_CHARACTERS - len(cause):
        del lines[0]
    return lines if cause in lines or not cause else [cause, *lines[1:]]


def _later_starts(lines: Sequence[Line], since: datetime) -> list[datetime]:
    """Leaves out the start of the failed process itself. If that process exits at once, the
    runtime can read its start after the failure, and all of its lines would be cut off."""
    own = (each for each in lines if each.time >= since and LAUNCHER_LOG_PREFIX in each.text)
    events = [each for each in own if STARTED.search(each.text) or ROLLED_BACK.search(each.text)]
    return [each.time for each in events[1:] if STARTED.search(each.text)]


def _usual_shapes(texts: Sequence[str]) -> set[str]:
    """Returns the shapes that the old process repeats since its start. After an earlier try, which
    may have had the same error, only the lines after the launcher's last one count."""

    def after_last(event: re.Pattern[str]) -> int:
        found = (at + 1 for at, text in enumerate(texts) if _is_event(text, event))
        return max(found, default=0)

    begin = after_last(STARTED)
    if after_last(ROLLED_BACK) > begin:
        begin = after_last(ANY_EVENT)
    return {shape for shape, count in Counter(map(_shape, texts[begin:])).items() if count > 1}


def _is_event(text: str, event: re.Pattern[str]) -> bool:
    return LAUNCHER_LOG_PREFIX in text and event.search(text) is not None


def _shape(text: str) -> str:
    """Masks times, addresses, IDs and other words with a digit."""
    return WORD_WITH_DIGIT.sub("#", text[:MAX_LINE_CHARACTERS])


def _shorten(text: str) -> str:
    """Removes the secrets of URLs first: in a part of a URL, they would not be recognized."""
    shown = plain(text.expandtabs(4))
    return shown if len(shown) <= MAX_LINE_CHARACTERS else f"{shown[:MAX_LINE_CHARACTERS]} ..."


def _time(seconds: float) -> str:
    return format_exact_time(datetime.fromtimestamp(seconds, UTC))
