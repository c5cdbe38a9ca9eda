"""The generator of stories, and their text."""

import pytest

from tests.stories.story import (
    EXAMPLE,
    App,
    Event,
    Flaw,
    Kind,
    Mishap,
    Moment,
    Scope,
    Story,
    Trait,
    story_of,
)

STORIES = [story_of(seed) for seed in range(3000)]
RELEASES = [(story.shape, release) for story in STORIES for release in story.releases]


def test_printed_story_is_read_as_the_same_story():
    assert [Story.parse(str(story)) for story in STORIES] == STORIES
    assert str(Story.parse(EXAMPLE)) == EXAMPLE


def test_seed_fixes_the_story_and_seeds_differ():
    assert [story_of(seed) for seed in range(100)] == STORIES[:100]
    assert len(set(STORIES)) > 2900


def test_every_shape_and_flaw_is_drawn():
    drawn = {(shape.kind, shape.app, shape.scope) for shape, _ in RELEASES}
    every = {(kind, app, scope) for kind in Kind for app in App for scope in Scope}
    impossible = {(Kind.DAEMON_SET, a, s) for a in (App.DATABASE, App.MIGRATION) for s in Scope}
    assert drawn == every - impossible
    assert {shape.pods for shape, _ in RELEASES} == {1, 2, 3, 4, 5}
    assert {release.flaw for _, release in RELEASES} == set(Flaw)


def test_traits_and_mishaps_are_drawn_and_may_be_left_out():
    assert {trait for story in STORIES for trait in story.shape.traits} == set(Trait)
    assert {mishap for story in STORIES for mishap, _ in story.mishaps} == set(Mishap)
    plain = Story.parse("Deployment 1 database Path: good")
    assert (plain.shape.traits, plain.mishaps) == ((), ())


def test_quota_has_room_for_a_surge_and_each_scale_up():
    assert Story.parse("Deployment 3 stateless Path: good set +0 scale-up").most_pods == 5
    assert Story.parse(EXAMPLE).most_pods == 3


@pytest.mark.parametrize("event", Event)
def test_event_is_drawn_at_every_moment(event):
    moments = {release.moment for _, release in RELEASES if event in release.events}
    assert moments == ({Moment.STARTING} if event is Event.KILL_MIGRATION else set(Moment))


def test_nothing_impossible_is_drawn():
    for shape, release in RELEASES:
        assert not (shape.has_one_claim and Event.SCALE_UP in release.events)
        assert not (shape.scope is Scope.PATH and Event.KILL_TWIN in release.events)
        assert not (shape.has_one_claim and shape.pods > 1)
        assert not (shape.has_data and Event.UNDO in release.events)
        assert not (release.flaw.needs_fix and release.moment is Moment.SERVING)
        assert (release.flaw, release.moment) != (Flaw.GOOD, Moment.FAILED)


@pytest.mark.parametrize(
    ("right", "wrong"), [(":", ""), ("Image", "All"), ("good", ""), ("+0 ", ""), (" evict", "")]
)
def test_wrong_text_is_refused_with_an_example(right, wrong):
    with pytest.raises(ValueError, match=r"cannot read .* must be like 'StatefulSet"):
        Story.parse(EXAMPLE.replace(right, wrong))
