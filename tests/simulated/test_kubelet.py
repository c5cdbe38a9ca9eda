"""The model of the kubelet does what the real one does."""

from tests.simulation.search import assert_passes
from tests.stories.story import Story


def test_ephemeral_container_keeps_its_result_when_the_sandbox_is_lost():
    events = "+2 kill-agent +0.6 lose-sandbox +0.3 kill-app"
    assert_passes(Story.parse(f"Deployment 1 database Path digests: good set {events} / 8303"))


def test_pod_that_is_deleted_while_the_kubelet_is_down_ends_afterwards():
    story = "StatefulSet 2 migration Image: good serving +0 kill-kubelet +0 edit / 8465"
    assert_passes(Story.parse(story))


def test_container_gets_its_image_and_its_variables_from_the_same_copy_of_the_pod():
    assert_passes(Story.parse("StatefulSet 1 database Image digests: good set +2.5 release / 1"))
