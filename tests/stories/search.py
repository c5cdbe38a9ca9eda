"""Plays many stories at once, and each failing release again without hotupgrade."""

import time
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass

from tests.stories.between import Between
from tests.stories.between_player import BetweenPlayer
from tests.stories.cluster_stage import ClusterStage
from tests.stories.judge import Verdict, verdict
from tests.stories.player import Played, Player
from tests.stories.story import Story

AT_ONCE = 6  # stories mostly wait


@dataclass(frozen=True)
class Result:
    """oracle: the same story without hotupgrade, if it has failed with it."""

    name: str
    story: Story | Between
    seconds: float
    played: Played
    oracle: Played | None

    @property
    def verdict(self) -> Verdict:
        return verdict(self.played.faults, self.oracle.faults if self.oracle else {})

    def __str__(self) -> str:
        played = self.played
        figures = f"{self.seconds:.0f} s, {played.writes} writes, {played.kept} pods kept"
        figures += "".join(f", missed `{moment}`" for moment in played.missed)
        lines = [f"{self.name} {self.verdict} ({figures}): make stories STORY='{self.story}'"]
        lines += [f"    {rule}: {seen}" for rule, seen in played.faults.items()]
        if self.oracle:
            lines.append(f"    without hotupgrade: {', '.join(self.oracle.faults) or 'passed'}")
        return "\n".join(lines)

    @property
    def log(self) -> str:
        oracle = f"\nWithout hotupgrade:\n{self.oracle.log}\n" if self.oracle else ""
        return f"{self}\n\n{self.played.log}\n{oracle}"


def results(
    stage: ClusterStage,
    stories: Mapping[str, Story | Between],
    enabled: bool = True,
    at_once: int = AT_ONCE,
) -> Iterator[Result]:
    """As they end. Those that kill the kubelet or the operator come first, and meet no others."""

    def result(name: str) -> Result:
        story, began = stories[name], time.monotonic()
        if isinstance(story, Between):  # its oracle runs beside it
            played = BetweenPlayer(stage, story, enabled).play()
            return Result(name, story, time.monotonic() - began, played, None)
        played = Player(stage, story, enabled).play()
        seconds = time.monotonic() - began
        oracle = Player(stage, story, enabled=False).play() if enabled and played.faults else None
        return Result(name, story, seconds, played, oracle)

    pool = ThreadPoolExecutor(at_once)
    try:
        for disturbs in (True, False):
            names = [name for name, story in stories.items() if story.disturbs_others == disturbs]
            for ended in as_completed([pool.submit(result, name) for name in names]):
                yield ended.result()
    finally:
        pool.shutdown(cancel_futures=True)
