"""Renders the report from measured figures."""

import statistics
from collections.abc import Sequence
from dataclasses import dataclass

from bench.followed_image import clients, ways

HEAD = """\
# Performance of image changes

`make bench-images` writes this page. It measured a new image for a Deployment of {pods} pods on
{today}: {machine}.
Kubernetes, registry and clients shared the machine, and all pods were on one node.

The time runs from the change of the image {end}. It is the median,
with the range if there were several runs. The load average is that of the minute before each ended.

| the app starts in | way | seconds | of the rolling update's | replaced pods | restarts | failed requests | load average |
|---|---|---|---|---|---|---|---|
"""  # noqa: E501  (a table's head is one line)
PIPELINE_END = f"until `kubectl rollout status` returns, with {clients.STREAMS} open streams"
TAIL = f"""
- **Rolling update:** a readiness probe each second, `maxSurge: 25%`, `maxUnavailable: 0`, and a
  `preStop` sleep of {ways.PRE_STOP_SECONDS} s.
- **Image changed in place:** {ways.AT_A_TIME} pods at a time leave the Service by a readiness
  gate. {ways.OUT_OF_SERVICE_SECONDS} s later their image is changed, and the container restarts.
- **HotUpgrade:** the one in the README, with `earlyStart`. The old processes then stay for 60 s,
  and only after that is the rollout complete; for the last answer, `promote` ends this window.
  Without `earlyStart`, each wave waits for its window, and six pods take more than two minutes.
- **HotUpgrade, scope Image:** the same with `scope: Image`. The app then starts a second time, to
  return to its own container. That is not in the time, but its requests and restarts are counted.

The clients opened up to {clients.RATE} new connections a second. Every image was new to the node,
and had one layer with a Go server.
"""


@dataclass(frozen=True)
class Run:
    way: str
    start_seconds: int  # of the app
    seconds: float
    replaced: int  # pods
    restarts: int  # of containers
    failed: int
    requests: int
    load: float


def render(runs: Sequence[Run], pipeline: bool, today: str, machine: str) -> str:
    rows = []
    for start in sorted({run.start_seconds for run in runs}):
        by_way = {
            way: [run for run in runs if (run.way, run.start_seconds) == (way, start)]
            for way in dict.fromkeys(run.way for run in runs)
        }
        rolling = statistics.median(run.seconds for run in by_way[ways.ROLLING.name])
        rows += [_row(each, rolling) for each in by_way.values()]
    end = PIPELINE_END if pipeline else "to the last answer of the old version"
    return HEAD.format(pods=ways.PODS, end=end, today=today, machine=machine) + "".join(rows) + TAIL


def _row(runs: Sequence[Run], rolling: float) -> str:
    times = [run.seconds for run in runs]
    median = statistics.median(times)
    spread = f" ({min(times):.1f} to {max(times):.1f})" if len(runs) > 1 else ""
    cells = (
        f"{runs[0].start_seconds} s",
        runs[0].way,
        f"{median:.1f}{spread}",
        f"{median / rolling:.2f}",
        str(max(run.replaced for run in runs)),
        str(max(run.restarts for run in runs)),
        f"{sum(run.failed for run in runs)} of {sum(run.requests for run in runs)}",
        f"{statistics.mean(run.load for run in runs):.1f}",
    )
    return f"| {' | '.join(cells)} |\n"
