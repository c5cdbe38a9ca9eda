"""The generator of stories, and their text."""

import pytest

from tests.stories.story import (
    EXAMPLE,
    OF_NAMED,
    App,
    Event,
    Flaw,
    Kind,
    Mishap,
    Moment,
    Scope,
    Story,
    Trait,
    simulated_story_of,
    story_of,
)

STORIES = [simulated_story_of(seed) for seed in range(6000)]
RELEASES = [(story.shape, release) for story in STORIES for release in story.releases]


def test_printed_story_is_read_as_the_same_story():
    assert [Story.parse(str(story)) for story in STORIES] == STORIES
    assert str(Story.parse(EXAMPLE)) == EXAMPLE


def test_seed_fixes_the_story_and_seeds_differ():
    assert [simulated_story_of(seed) for seed in range(100)] == STORIES[:100]
    assert len(set(STORIES)) > 5800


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


def test_seed_has_the_same_story_on_a_cluster_unless_it_names_its_versions():
    for seed, simulated in enumerate(STORIES[:1000]):
        story = story_of(seed)
        assert not story.needs_simulation
        assert story == simulated or Trait.NAMED in story.shape.traits


def test_what_only_users_of_named_versions_do_is_drawn_only_for_them():
    assert {event for story in STORIES for event in story.events} == set(Event)
    for story in STORIES:
        assert Trait.NAMED in story.shape.traits or story.events.isdisjoint(OF_NAMED)


@pytest.mark.parametrize("event", [each for each in Event if each not in OF_NAMED])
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
