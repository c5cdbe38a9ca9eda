"""The real driver in a model pod, with a kill or a command at every step.

1. The data has one writer at a time.
2. No old version opens the data after the new one, unless goBack or a person allows it.
3. The new version starts only after its migration has passed.
4. Every history ends: the committed version serves, unless it is broken and must stay.
5. The result is true: a good version that stays succeeds, and no unproven one does.
6. After a restart of the container, a recovery does not stop and start the same version again.

A failure prints its steps, and the arguments with which `play` repeats it.
"""

import itertools
import logging
import random

import pytest

from tests.unit.agent.model_history import COMMANDS, KILLS, play
from tests.unit.agent.stepped_pod import NEW, OLD, Release

VERSIONS = ("good", "exits", "unready", "crashes")
RELEASES = [
    *(Release("overlap", version, hold=hold) for version in VERSIONS for hold in (False, True)),
    *(
        Release(way, version, migration, go_back)
        for way, go_back in itertools.product(("stop", "keeper"), (False, True))
        for version, migration in (
            *itertools.product(VERSIONS, ("none", "good")),
            *itertools.product(("slow", "exits once", "hangs once"), ["none"]),
            *itertools.product(["good"], ("fails", "fails once")),
        )
    ),
    Release("stop", hold=True),
]
QUICK = (
    Release("overlap", hold=True),
    Release("stop", migration="good"),
    Release("keeper"),
)


@pytest.fixture(autouse=True)
def no_unexpected_error(caplog):
    """The driver logs such an error, and tries again."""
    caplog.set_level(logging.ERROR, "hotupgrade.agent")
    yield
    assert not caplog.get_records("call")


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_undisturbed_release_has_the_right_result(release, tmp_path):
    store = play(release, tmp_path, {}).pod.store
    stays = release.way != "overlap" and not release.go_back
    is_good = not release.is_broken and (stays or "once" not in str(release))
    assert store.journal().reported.state == ("committed" if is_good else "failed")
    assert store.current() == (NEW if is_good or stays else OLD)
    if stays and release.is_broken and release.version != "unready":
        assert store.journal().progress.failures in (2, 3), "it is tried again, with back-off"


@pytest.mark.parametrize(
    "release",
    [pytest.param(each, marks=[] if each in QUICK else pytest.mark.long) for each in RELEASES],
    ids=str,
)
def test_invariants_hold_with_each_event_at_every_step(release, tmp_path):
    calm = play(release, tmp_path, {})
    assert len(calm.steps) > 20
    assert len(calm.accepted) > 20
    for step, event in (*itertools.product(range(len(calm.steps)), KILLS), *calm.accepted):
        play(release, tmp_path, {step: event})


@pytest.mark.parametrize("way", ["stop", "keeper"])
@pytest.mark.parametrize("event", ["kill container", "lose sandbox"])
def test_container_that_restarts_in_the_window_starts_the_version_once(way, event, tmp_path):
    lines = play(Release(way), tmp_path, {}).lines
    step = next(at for at, line in enumerate(lines) if "u1 watching" in line)
    assert play(Release(way), tmp_path, {step: event}).pod.app.last_number == 1


def test_rollback_after_a_reboot_keeps_the_version_whose_migration_the_kubelet_has_run(tmp_path):
    release = Release("keeper", migration="good")
    lines = play(release, tmp_path, {}).lines
    stops = [at for at, line in enumerate(lines) if "u1 starting" in line or "u1 stop" in line]
    kept = set()
    for step in stops:
        pod = play(release, tmp_path, {step: "lose sandbox", step + 1: "rollback"}).pod
        assert pod.app.serving.version.revision == pod.data
        kept.add(pod.data)
    assert kept == {OLD, NEW}, "the reboot comes before the change of the image, and after it"


def test_container_that_restarts_just_before_the_start_of_a_recovery_is_not_stopped(tmp_path):
    release = Release("stop", version="exits once")
    lines = play(release, tmp_path, {}).lines
    starts = (at for at, line in enumerate(lines) if "before StartCommand" in line)
    step = next(at for at in starts if "recovery" in lines[at])
    app = play(release, tmp_path, {step: "restart at once"}).pod.app
    assert [each.runs for each in app.processes if each.ledger] == [True]


@pytest.mark.parametrize("way", ["stop", "keeper"])
def test_undo_just_after_the_crash_of_a_recovery_starts_the_previous_version(way, tmp_path):
    release = Release(way, version="crashes")
    lines = play(release, tmp_path, {}).lines
    crashed = "recovery-1.u1 watching, launcher rolledBack"
    step = next(at for at, line in enumerate(lines) if crashed in line)
    assert play(release, tmp_path, {step: "undo"}).pod.app.serving.version.revision == OLD


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(n, marks=pytest.mark.long) for n in range(1, 20))]
)
def test_invariants_hold_with_many_events(seed, tmp_path):
    chance = random.Random(seed)
    for _ in range(300):
        steps = chance.sample(range(160), chance.randint(2, 16))
        plan = {step: chance.choice(KILLS + COMMANDS) for step in sorted(steps)}
        play(chance.choice(RELEASES), tmp_path, plan)
