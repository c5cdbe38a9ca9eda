"""The models of the workloads' controllers do what the real ones do."""

from tests.simulation.search import assert_passes
from tests.stories.story import Story


def test_deployment_goes_on_with_the_replica_set_as_the_api_server_has_stored_it():
    events = "+0 kill-kubelet +2 scale-to-zero +0.3 kill-kubelet"
    story = f"Deployment 1 database Path quota: fails-once serving {events} / 7022"
    assert_passes(Story.parse(story))
