"""Stories in which the server of a named version fails, or a user forgets its digest."""

import pytest

from tests.simulation.search import assert_passes
from tests.stories.story import Story

WEB = "Deployment 2 stateless Path named url: good done +0"
DATABASE = "database Path named url: good;"
STORIES = {
    "forgotten digest": f"{WEB} stale-digest",
    "server is down": f"{WEB} source-down +0 scale-up",
    "operator is killed": f"{WEB} source-down +0 scale-up +2 kill-operator",
    "file has changed": f"{WEB} source-changes +0 scale-up",
    "corrected URL": f"{WEB} source-moves +0 drain",
    "next version": f"StatefulSet 1 {DATABASE} good before +0 source-moves +0 drain",
    "release waits for the pod": f"StatefulSet 3 {DATABASE} slow starting +0.6 source-moves"
    " +2 scale-to-zero / 1353",
}


@pytest.mark.parametrize("text", STORIES.values(), ids=STORIES)
def test_story_breaks_no_rule(text):
    assert_passes(Story.parse(text))
