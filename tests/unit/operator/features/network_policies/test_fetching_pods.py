"""Which pods fetch an artifact, and which may have to wait for the network."""

from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.agent_messages import Progress
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.revision import revision_of
from hotupgrade_api.spec import NewPods, NewPodsRevision
from hotupgrade_api.strategy import Strategy
from hotupgrade_operator.features.network_policies.own_policies import fetching_pods, starting_pods
from hotupgrade_operator.features.plan import make_plan
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.rollout.decision import Goal
from hotupgrade_operator.release.wanted.find import find_wanted
from tests.worlds.world import GOOD, NOW, pod, spec

NONE: frozenset[str] = frozenset()


def seen(*pods: PodObservation, **more: object) -> Observation:
    return Observation("d", "web", "u", 1, spec(GOOD, **more), HotUpgradeStatus(), pods, trust="t")


def running(state: PodState) -> PodObservation:
    found = pod("web-1")
    assert found.agent is not None
    progress = Progress(id="i", revision=revision_of(GOOD), state=state)
    return msgspec.structs.replace(
        found, agent=msgspec.structs.replace(found.agent, progress=progress)
    )


def names(observed: Observation, booting: frozenset[str] = NONE) -> frozenset[str]:
    return fetching_pods(find_wanted(observed, NOW), make_plan(find_wanted(observed, NOW)), booting)


def test_pod_counts_as_fetching_from_its_command_on() -> None:
    observed = seen(pod("web-1"), pod("web-2"), strategy=Strategy(max_concurrent=1))
    assert names(observed) == starting_pods(make_plan(find_wanted(observed, NOW))) == {"web-1"}


@pytest.mark.parametrize(
    ("state", "fetches"),
    [
        (PodState.IDLE, True),
        (PodState.FETCHING, True),
        (PodState.STAGED, False),
        (PodState.WATCHING, False),
        (PodState.HOLDING, False),
    ],
)
def test_pod_fetches_until_its_artifact_is_staged(state: PodState, fetches: bool) -> None:
    assert (names(seen(running(state))) == {"web-1"}) is fetches


def test_program_of_the_image_is_not_fetched() -> None:
    observed = seen(pod("web-1"))
    observed = replace(observed, spec=msgspec.structs.replace(observed.spec, artifact=None))
    assert names(observed) == NONE


def test_paused_upgrade_fetches_nothing() -> None:
    assert names(seen(pod("web-1"), paused=True)) == NONE


def test_new_pod_fetches_if_it_boots_an_artifact() -> None:
    booting = frozenset({"web-9"})
    observed = seen(running(PodState.WATCHING))
    assert names(observed, booting) == NONE  # the stable revision is the image's
    stable = msgspec.structs.replace(observed.status, stable_revision=revision_of(GOOD))
    assert names(replace(observed, status=stable), booting) == booting
    rolled = msgspec.structs.replace(observed.status, fallback_revision=revision_of(GOOD))
    assert names(replace(observed, status=rolled), booting) == booting
    latest = seen(running(PodState.WATCHING), new_pods=NewPods(revision=NewPodsRevision.LATEST))
    assert names(latest, booting) == booting


def test_rollback_does_not_wait_for_the_network() -> None:
    observed = seen(pod("web-1"))
    made = make_plan(find_wanted(observed, NOW))
    assert starting_pods(made)
    assert starting_pods(replace(made, goal=Goal.ROLL_BACK)) == NONE
