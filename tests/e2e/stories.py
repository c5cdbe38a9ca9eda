"""`make stories`: the seeded search. tests/stories/README.md explains its variables."""

import os
import random
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace

import pytest

from tests.e2e.cluster import WAIT_SECONDS
from tests.e2e.ledger import LedgerImages
from tests.e2e.resource_metrics import resource_metrics
from tests.functional.launcher_process import ROOT
from tests.simulation.play import simulate
from tests.stories.between import SEED_PREFIX, Between, of_seed, parse
from tests.stories.cluster_stage import ClusterStage
from tests.stories.judge import Verdict
from tests.stories.player import Played
from tests.stories.search import AT_ONCE, Result, results
from tests.stories.story import Story

LOGS = ROOT / "build/stories"
TIMINGS = 5


def number(variable: str, default: float) -> int:
    return int(os.environ.get(variable) or default)


def chosen() -> dict[str, Story | Between]:
    if texts := os.environ.get("STORY"):
        stories = [parse(text) for text in texts.split("|")] * number("COUNT", 1)
        for story in stories:
            if isinstance(story, Story) and story.needs_simulation:
                pytest.fail(f"cannot play {str(story)!r} on a cluster: use `make simulate`")
        return {f"story-{place}": story for place, story in enumerate(stories, 1)}
    first = number("FIRST", random.randrange(10**8))
    count = number("COUNT", 100)
    between = [f"{SEED_PREFIX}{first + place}" for place in range(number("BETWEEN", count // 4))]
    seeds = os.environ.get("SEEDS", "").split() or [*range(first, first + count), *between]
    return {f"seed-{seed}": of_seed(str(seed)) for seed in seeds}


@pytest.fixture
def stage(cluster, images) -> Iterator[ClusterStage]:
    with resource_metrics(cluster) as usage:
        yield ClusterStage(
            cluster, LedgerImages(images), number("PATIENCE", WAIT_SECONDS), usage=usage
        )


def outcome(played: Played) -> str:
    return f"{list(played.answers)}, {played.kept} pods kept, {len(played.faults)} rules broken"


def compare_with_simulation(stage: ClusterStage, ended: list[Result]) -> None:
    """Timing decides some outcomes, so one counts as the same if any of a few timings has it."""
    different = 0
    for result in ended:
        shape = replace(result.story.shape, pods=stage.pods_of(result.story.shape))
        stories = (Story(shape, result.story.releases, timing) for timing in range(TIMINGS))
        simulated = set()
        for story in stories:
            simulated.add(outcome(simulate(story).played))
            if outcome(result.played) in simulated:
                break
        else:
            different += 1
            print(
                f"{result.name} differs: {outcome(result.played)}; simulated: {sorted(simulated)}"
            )
    print(f"the simulation has the same outcome for {len(ended) - different} of {len(ended)}")


def test_no_story_ends_worse_than_in_plain_kubernetes(stage, request):
    stories, enabled = chosen(), not number("PLAIN", 0)
    if enabled:
        request.getfixturevalue("operator")
    LOGS.mkdir(parents=True, exist_ok=True)
    verdicts, ended, at_once = Counter[Verdict](), [], number("AT_ONCE", AT_ONCE)
    for result in results(stage, stories, enabled, at_once):
        print(result, flush=True)
        (LOGS / f"{result.name}.log").write_text(result.log)
        verdicts[result.verdict] += 1
        ended.append(result)
    print(*(f"{each}: {verdicts[each]}" for each in Verdict), f"logs: {LOGS}", sep="; ")
    if enabled and number("COMPARE", 0):
        # The simulation lacks the kills that a story gets from the others.
        releases = (each for each in ended if isinstance(each.story, Story))
        alone = [each for each in releases if at_once == 1 or not each.story.disturbs_others]
        compare_with_simulation(stage, alone)
    assert not verdicts[Verdict.FAILED]
