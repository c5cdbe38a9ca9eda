"""Draws what the clients of a server saw during one release, as SVG: a bar for each connection."""

import itertools
import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from html import escape

WIDTH, LEFT, RIGHT, TOP, PANEL = 860, 80, 830, 70, 165  # pixels
BARS, LEAST_BAR, FAILURE_BAR = 80, 4, 20  # their heights
MARGIN_SECONDS, MOST_TICKS = 1, 10
SPACING, NOTE = 3, 200  # pixels: the least from one bar to the next; the width of a note
STYLE = (
    "text{font:14px sans-serif;fill:#24292f}.name{font-weight:bold;font-size:16px}"
    ".end{text-anchor:end}.middle{text-anchor:middle}line{stroke:#d0d7de}"
    ".answered{fill:#0969da}.failed{fill:#d1242f}"
)


@dataclass(frozen=True)
class Connection:
    began: float  # seconds of a monotonic clock
    ended: float
    failure: str = ""


@dataclass(frozen=True)
class Gap:
    began: float
    seconds: float


def longest_gap(connections: Sequence[Connection]) -> Gap:
    """The longest time without an answer. Raises ValueError with fewer than two answers."""
    answers = sorted(each.ended for each in connections if not each.failure)
    gaps = (Gap(earlier, later - earlier) for earlier, later in itertools.pairwise(answers))
    return max(gaps, key=lambda gap: gap.seconds)


def median_release(releases: Sequence[Sequence[Connection]]) -> Sequence[Connection]:
    return sorted(releases, key=lambda each: longest_gap(each).seconds)[len(releases) // 2]


@dataclass(frozen=True)
class _Scale:
    """All panels share it. Time 0 is the beginning of each one's gap."""

    last_second: int
    longest_wait: float

    def x(self, seconds: float) -> float:
        share = (seconds + MARGIN_SECONDS) / (self.last_second + MARGIN_SECONDS)
        return round(LEFT + share * (RIGHT - LEFT), 1)


def picture(title: str, releases: Mapping[str, Sequence[Connection]]) -> str:
    """releases: one panel for each, by its heading."""
    longest = max(longest_gap(each).seconds for each in releases.values())
    waits = (c.ended - c.began for each in releases.values() for c in each if not c.failure)
    scale = _Scale(math.ceil(longest) + MARGIN_SECONDS, math.ceil(max(waits) * 10) / 10)
    bottom = TOP + PANEL * len(releases)
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {bottom + 45}" '
        f'width="{WIDTH}" role="img">',
        f"<title>{escape(title)}</title><style>{STYLE}</style>",
        '<rect width="100%" height="100%" rx="6" fill="#fff"/>',
        _text(LEFT, 28, f"{title}."),
        _text(LEFT, 48, "Each bar is a new connection; its height is the wait."),
    ]
    for index, (name, connections) in enumerate(releases.items()):
        parts += ["<g>", *_panel(name, connections, scale, TOP + PANEL * index), "</g>"]
    for second in range(0, scale.last_second + 1, math.ceil(scale.last_second / MOST_TICKS)):
        parts.append(_text(scale.x(second), bottom + 2, f"{second} s", "middle"))
    axis = "when the client connected, counted from the last answer before the gap"
    return "\n".join([*parts, _text((LEFT + RIGHT) / 2, bottom + 28, axis, "middle"), "</svg>\n"])


def _panel(name: str, connections: Sequence[Connection], scale: _Scale, top: int) -> Iterator[str]:
    gap, base = longest_gap(connections), top + 40 + BARS
    failed = sum(bool(each.failure) for each in connections)
    yield _text(LEFT, top + 22, name, "name")
    summary = f"no answer for {gap.seconds:.2f} s; failed connections: {failed}"
    yield _text(RIGHT, top + 22, summary, "end")
    for y, label in ((base - BARS, f"{scale.longest_wait:g} s"), (base, "0 s")):
        yield f'<line x1="{LEFT}" x2="{RIGHT}" y1="{y}" y2="{y}"/>'
        yield _text(LEFT - 10, y + 2, label, "end")
    yield _text(LEFT - 10, base + FAILURE_BAR, "failed", "end failed")
    # Of those that would cover each other, the one with the longest wait.
    shown = {
        (bool(each.failure), x // SPACING): (x, each)
        for each in sorted(connections, key=lambda each: each.ended - each.began)
        if LEFT <= (x := scale.x(each.began - gap.began)) <= RIGHT
    }
    bars = sorted(shown.values(), key=lambda bar: bar[0])
    if (end := bars[-1][0]) < RIGHT - NOTE:  # an empty rest must not look like an outage
        yield _text(end + 10, base - LEAST_BAR, "the release has ended")
    for x, each in bars:
        wait = max(LEAST_BAR, round(BARS * (each.ended - each.began) / scale.longest_wait))
        kind, y, height = (
            ("failed", base + 3, FAILURE_BAR) if each.failure else ("answered", base - wait, wait)
        )
        yield f'<rect class="{kind}" x="{x}" y="{y}" width="2" height="{height}"/>'


def _text(x: float, y: float, text: str, classes: str = "") -> str:
    return f'<text class="{classes}" x="{x}" y="{y}">{escape(text)}</text>'
