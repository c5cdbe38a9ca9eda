"""A followed image goes hot only where it differs from the pod's first image in one path."""

from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.artifact import Artifact
from hotupgrade_api.image_copy import AppContainer, CopyKind, CopyResult
from hotupgrade_api.strategy import EarlyStart, Strategy, StrategyType
from hotupgrade_operator.admission.injection.file_containers import comparer, lister
from hotupgrade_operator.admission.injection.launcher_command import with_launcher
from hotupgrade_operator.objects.records.image_container import ImageContainer
from hotupgrade_operator.release.model.actions import AddImageContainer, StartUpgrade
from hotupgrade_operator.release.model.resolution import Comparison
from tests.worlds.followed_image import (
    FOLLOWS,
    assert_one_rolling_update_ends,
    following,
    until_it_rolls,
    upgraded,
)
from tests.worlds.image_world import (
    ImageWorld,
    digest,
    fail_with_other_libraries,
    from_image,
    image_world,
)
from tests.worlds.world import pod, spec

OBSTACLE = "/usr/lib/libssl.so.3 differs, outside of /app"


def compared(w: ImageWorld) -> list[tuple[str, str]]:
    """The first image and the given path of each comparison."""
    return [(a.pod.first_image, a.comparison.wanted.path) for a in w.added if a.comparison]


def test_each_first_image_is_compared_once_and_the_status_names_the_path() -> None:
    w = following("app:0")
    w.settle()
    assert compared(w) == [("app:0", ""), ("app:1", "")]
    assert "a hot upgrade brought /app/server;" in w.message("Ready")
    assert {(a.path, a.followed) for a in w.added if a.copy} == {("/app/server", True)}
    assert len(w.added) == 2 + 3


def test_the_status_names_no_path_if_the_pods_were_replaced_after_all() -> None:
    w = following()
    fail_with_other_libraries(w)
    assert_one_rolling_update_ends(w)
    assert "hot upgrade" not in w.message("Ready")


@pytest.mark.parametrize(
    ("brought", "rolls"),
    [
        (CopyResult(path="/app", replaces="/app", kind=CopyKind.FOLDER), True),
        (CopyResult(path="/server", replaces="/server", kind=CopyKind.FILE), False),
        (CopyResult(path="/server"), False),
    ],
)
@pytest.mark.parametrize("lacks_scope", [True, False])
def test_without_a_scope_only_one_file_is_copied(brought, rolls, lacks_scope) -> None:
    w = following()
    w.apply(spec(FOLLOWS, lacks_scope=lacks_scope))
    w.differences["app:1"], w.reported[brought.path] = brought.path, brought
    if rolls and lacks_scope:
        until_it_rolls(w)
        assert w.seen.status.image.cause == "scope-missing"
        assert "`scope: Path`" in w.seen.status.image.refused
        assert not any(each.copy for each in w.added)
    else:
        w.settle()
        assert f"a hot upgrade brought {brought.path};" in w.message("Ready")


def test_the_copier_comes_with_the_upgrade_command() -> None:
    w = following()
    w.reconcile()
    w.run_containers()
    assert [type(each) for each in w.decide().stages.pods[:2]] == [AddImageContainer, StartUpgrade]


def comparing(
    strategy: Strategy,
    room_bytes: int = 1 << 40,
    before: ImageWorld | None = None,
    artifact: Artifact = FOLLOWS,
    lacks_scope: bool = False,
) -> ImageWorld:
    """A release whose comparison has been added. By default, it is the second one."""
    w = before or upgraded()
    w.apply(spec(artifact, strategy=strategy, lacks_scope=lacks_scope))
    w.settle(rounds=2)
    w.registry["app:3"] = digest(5)
    w.set_image("app:3")
    for each in w.seen.pods:
        agent = msgspec.structs.replace(each.agent, store_room_bytes=room_bytes)
        w.put(msgspec.structs.replace(each, agent=agent))
    w.added.clear()
    w.reconcile()
    return w


def report(w: ImageWorld, **status: str) -> list[AddImageContainer]:
    """The kubelet reports the comparison, which has not ended. Returns the copiers that follow."""
    (added,) = w.added
    found = w.find(added.pod.name)
    others = [each for each in found.image_containers if each.name != added.name]
    containers = (*others, ImageContainer(added.name, **status))
    w.put(msgspec.structs.replace(found, image_containers=containers))
    w.reconcile()
    w.reconcile()
    return w.added[1:]


EARLY, PULLED = Strategy(early_start=EarlyStart()), f"app@{digest(5)}"


@pytest.mark.parametrize(("path", "copies"), [("/app/server", 3), ("/app", 6)])
def test_all_pods_copy_the_last_path_while_one_compares(path: str, copies: int) -> None:
    w = comparing(EARLY)
    started = len(w.started)
    early = report(w, image=PULLED)
    assert [(a.image, a.path, a.followed) for a in early] == [(PULLED, "/app/server", True)] * 3
    assert len(w.started) == started
    w.differences["app:1"] = path
    w.run_containers()
    w.settle(rounds=45)
    assert (w.condition("Ready"), w.seen.status.image.path) == (("True", "Upgraded"), path)
    assert sum(bool(each.copy) for each in w.added) == copies


NO_SCOPE, WITH_PATH = {"lacks_scope": True}, {"artifact": from_image(ref="")}


@pytest.mark.parametrize(
    ("command", "written", "early", "copies"),
    [
        (("/app/server", "--verbose"), NO_SCOPE, ["/app/server"] * 3, 3),
        (("/sbin/tini", "--", "/app/server"), NO_SCOPE, ["/app/server"] * 3, 3),
        (("/entrypoint.sh",), NO_SCOPE, ["/entrypoint.sh"] * 3, 6),
        (("/entrypoint.sh",), WITH_PATH, ["/app/server"] * 3, 3),
        (("server",), NO_SCOPE, [], 3),
        (("/usr/bin/java", "-jar", "/app/server"), NO_SCOPE, [], 3),
        (("/app/server",), {}, [], 3),
    ],
)
def test_the_first_release_copies_the_likely_path_while_one_pod_compares(
    command: tuple[str, ...], written: dict[str, object], early: list[str], copies: int
) -> None:
    first = image_world(FOLLOWS, container_command=command)
    first.settle()
    w = comparing(EARLY, before=first, **written)
    assert [each.path for each in report(w, image=PULLED)] == early
    w.run_containers()
    w.settle(rounds=45)
    assert "a hot upgrade brought /app/server;" in w.message("Ready")
    assert sum(bool(each.copy) for each in w.added) == copies


def test_no_pod_copies_early_what_may_not_arrive_or_fit() -> None:
    assert not report(comparing(EARLY))
    assert not report(comparing(EARLY), problem="the registry does not have the image")
    assert not report(comparing(EARLY, room_bytes=1), image=PULLED)
    assert not report(comparing(Strategy()), image=PULLED)


@pytest.mark.parametrize("strategy", [Strategy(), Strategy(early_start=EarlyStart())])
def test_an_obstacle_in_one_first_image_rolls_and_is_named(strategy: Strategy) -> None:
    w = following("app:0")
    w.apply(spec(FOLLOWS, strategy=strategy))
    w.differences["app:0"] = OBSTACLE
    until_it_rolls(w)
    assert f"{OBSTACLE} (compared with app:0); " in w.message("Fallback")
    assert w.started == []
    assert_one_rolling_update_ends(w)
    assert w.seen.status.rejected_revision == ""
    assert f"app:2 could not come hot: {OBSTACLE}" in w.message("Ready")
    w.registry["app:3"] = digest(5)
    w.set_image("app:3")
    w.settle(rounds=45)
    assert "a hot upgrade brought /app/server;" in w.message("Ready")


def test_without_rolling_updates_the_obstacle_is_named_too() -> None:
    w = following()
    w.apply(spec(FOLLOWS, strategy=Strategy(type=StrategyType.HOT_ONLY)))
    w.differences["app:1"] = OBSTACLE
    w.settle()
    assert OBSTACLE in w.message("Ready")
    assert (w.rolls, w.started) == ([], [])


def test_the_widest_path_is_brought_and_checked_for_all() -> None:
    w = following("app:0")
    w.differences["app:0"] = "/app"
    w.settle()
    assert compared(w) == [("app:0", ""), ("app:1", ""), ("app:1", "/app")]
    assert {a.path for a in w.added if a.copy} == {"/app"}
    assert w.condition("Ready") == ("True", "Upgraded")


def test_a_pod_that_comes_later_with_another_first_image_waits_for_its_comparison() -> None:
    w = following()
    w.reconcile()
    w.run_containers()
    w.decide()
    w.put(pod("web-0", "app:0"))
    w.differences["app:0"] = OBSTACLE
    w.reconcile()
    assert w.started == []
    until_it_rolls(w)
    assert OBSTACLE in w.message("Fallback")


@pytest.mark.parametrize(
    ("ended", "why"),
    [
        ({"problem": "the registry does not have the image"}, "cannot list app:1"),
        ({"image": f"app@{digest(9)}"}, "the tag names another image now"),
    ],
)
def test_a_first_image_that_cannot_be_listed_rolls(ended: dict[str, str], why: str) -> None:
    w = following()
    for each in w.seen.pods:
        w.put(msgspec.structs.replace(each, image_digest=digest(1)))
    w.reconcile()
    found = w.find("web-0")
    containers = [replace(c, **ended) if "list" in c.name else c for c in found.image_containers]
    w.put(msgspec.structs.replace(found, image_containers=tuple(containers)))
    until_it_rolls(w)
    assert why in w.message("Fallback")


def test_a_result_that_the_kubelet_has_cut_rolls() -> None:
    w = following()
    w.reconcile()
    w.run_containers()
    found = w.find("web-0")
    cut: list[ImageContainer] = [replace(c, message=c.message[:13]) for c in found.image_containers]
    w.put(msgspec.structs.replace(found, image_containers=tuple(cut)))
    until_it_rolls(w)
    assert "too many containers" in w.message("Fallback")


def test_a_second_tag_of_the_image_changes_no_pod() -> None:
    w = upgraded()
    revisions, started = w.revisions(), len(w.started)
    w.registry["app:release"] = w.registry["app:2"]
    w.set_image("app:release")
    w.settle()
    assert (w.revisions(), len(w.started)) == (revisions, started)
    assert w.seen.status.stable_version == "release"
    assert w.releases == [True, True]


def test_pods_pull_the_tag_if_the_digest_is_of_another_repository() -> None:
    w = following()
    w.reconcile()
    w.run_containers()
    found = w.find("web-0")
    moved = [replace(c, image=f"dev/app@{digest(7)}") for c in found.image_containers]
    w.put(msgspec.structs.replace(found, image_containers=tuple(moved)))
    w.settle()
    assert {a.image for a in w.added} == {"app:2"}
    assert w.condition("Ready") == ("True", "Upgraded")


@pytest.mark.parametrize(("of_arm", "pulled"), [(1, f"app@{digest(4)}"), (8, "app:2")])
def test_pods_pull_the_tag_if_digests_are_of_one_platform(of_arm: int, pulled: str) -> None:
    w = following()
    for each, architecture in zip(w.seen.pods, ("amd64", "amd64", "arm64"), strict=True):
        assert each.agent is not None
        assert each.agent.launcher is not None
        launcher = msgspec.structs.replace(each.agent.launcher, architecture=architecture)
        agent = msgspec.structs.replace(each.agent, launcher=launcher)
        reported = digest(of_arm if architecture == "arm64" else 1)
        w.put(msgspec.structs.replace(each, agent=agent, image_digest=reported))
    w.settle()
    assert {a.image for a in w.added if a.copy} == {pulled}


COMPARISON = Comparison("compare", "web:2", "web:1", "list", "0" * 16, AppContainer(path="/app"))


def test_the_comparison_gets_the_apps_command_and_volumes_without_ours() -> None:
    mounts = [{"name": "data", "mountPath": "/data"}]
    env = [{"name": "ROOT", "value": "/app"}, {"name": "TOKEN", "value": "secret"}]
    app = {"image": "web:1", "args": ["$(PORT)"], "volumeMounts": mounts, "env": env}
    text = comparer(COMPARISON, with_launcher(app, ["node"], spec(None)))["command"][-1]
    assert msgspec.json.decode(text, type=AppContainer) == AppContainer(
        command=["node", "$$(PORT)"], variables={"ROOT": "/app"}, volumes=["/data"], path="/app"
    )


def test_the_containers_have_the_apps_user_and_no_more_rights() -> None:
    plain = lister(COMPARISON, {"image": "web:1"})["securityContext"]
    assert plain["capabilities"] == {"drop": ["ALL"], "add": ["DAC_OVERRIDE"]}
    assert not {"runAsUser", "runAsNonRoot"} & set(plain)
    own = {"runAsUser": 7, "runAsNonRoot": True, "capabilities": {"drop": ["ALL"]}}
    restricted = lister(COMPARISON, {"image": "web:1", "securityContext": own})["securityContext"]
    assert own.items() <= restricted.items()


def test_upgrade_of_format_2_goes_on_after_the_comparison_that_it_lacks() -> None:
    w = following()
    w.reconcile()
    w.run_containers()
    w.reconcile()
    compared = w.seen.status.image.compared
    w.write(
        msgspec.structs.replace(
            w.seen.status, image=msgspec.structs.replace(w.seen.status.image, compared=[])
        )
    )
    w.settle()
    assert (w.condition("Ready"), w.rolls) == (("True", "Upgraded"), [])
    assert w.seen.status.image.compared == compared != []
