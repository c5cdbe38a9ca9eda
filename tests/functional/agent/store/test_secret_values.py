"""Where the values of Secrets lie, who can read them, and what follows if they are lost."""

import os
import shutil
import subprocess
from pathlib import Path

import msgspec
import pytest

from hotupgrade_agent.migration import migrate
from hotupgrade_agent.store import Store
from hotupgrade_agent.stored_settings import NOT_STORED
from hotupgrade_api.launcher_commands import PodSettings, Program
from hotupgrade_api.restart import ReadSettings
from hotupgrade_api.store_records import RevisionRecord
from tests.functional.agent.added_containers import artifact_of, files_with, read, take, with_level
from tests.functional.agent.app_pod import QUICK, AppPod, serves
from tests.functional.launcher_process import free_port, go_server, launcher_binary, listens, until

MEMORY = "store-memory"
AGENT, APP, OTHER = 60001, 60002, 60003


@pytest.fixture
def volume():
    return MEMORY


@pytest.fixture
def pod(tmp_path, volume):
    (tmp_path / volume).mkdir()
    port = free_port()
    with AppPod(tmp_path, [str(go_server("v1")), f"127.0.0.1:{port}"], app_port=port) as pod:
        until("the server listens", lambda: listens("127.0.0.1", port))
        yield pod


def copy(pod, level):
    assert take(pod.store, go_server("v2"), "--followed", **with_level(level)) == 0


def upgrade(pod, name, **more):
    file = go_server("v2")
    status, answer = pod.upgrade(name, "", file, artifact=artifact_of(file), handoff=QUICK, **more)
    assert status == 202, answer
    return pod.finished(f"u-{name}")


def places(folder, value):
    """The volumes and modes of the files that have it."""
    found = files_with(value.encode(), folder)
    return {(path.relative_to(folder).parts[0], path.stat().st_mode & 0o777) for path in found}


def restart_node(pod):
    pod.__exit__()
    shutil.rmtree(pod.directory / MEMORY)
    (pod.directory / MEMORY).mkdir()
    pod.launcher_env["LEVEL"] = "from the kubelet"
    pod.__enter__()
    until("the server listens", lambda: listens("127.0.0.1", pod.app_port))


@pytest.mark.parametrize("volume", [MEMORY, "store"])
def test_values_are_private_and_outlast_the_agent(pod, volume):
    copy(pod, "secret-1")
    assert places(pod.directory, "secret-1") == {(volume, 0o600)}
    first = upgrade(pod, "first")["revision"]
    assert serves(pod) == ("v2", "secret-1", "")
    for number in "23":
        given = read(pod, number, f"secret-{number}")
        upgrade(pod, number, revision=f"{first}-{number}", configuration=given)
    assert serves(pod) == ("v2", "secret-3", "")
    for value in ("secret-1", "secret-3"):
        assert places(pod.directory, value) == {(volume, 0o600)}
    assert len(list(pod.directory.glob("*/images/*.values"))) == 1

    pod.processes[-1].terminate()
    pod.processes[-1].wait(20)
    pod.start_agent()
    upgrade(pod, "back", configuration={"values": "Restore"})
    assert serves(pod) == ("v2", "secret-1", "")


@pytest.mark.parametrize("values", ["Restore", "Keep"])
def test_after_a_restart_of_the_node_every_version_has_the_containers_values(pod, values):
    copy(pod, "secret-1")
    first = upgrade(pod, "first")["revision"]
    if values == "Restore":
        upgrade(pod, "second", revision=f"{first}-2", configuration=read(pod, "2", "secret-2"))
    restart_node(pod)
    assert serves(pod) == ("v2", "from the kubelet", "")
    wanted = first if values == "Restore" else f"{first}-2"
    ended = upgrade(pod, "again", revision=wanted, configuration={"values": values})
    assert (ended["state"], serves(pod)) == ("committed", ("v2", "from the kubelet", ""))


def test_a_copy_without_its_values_needs_a_new_pod_and_a_restart_goes_on(pod):
    """A restart may be the repeated start of an app that is down."""
    copy(pod, "secret-1")
    given = read(pod, "2", "secret-2") | {"ownProgram": True}
    restart_node(pod)
    first = upgrade(pod, "copy")
    assert (first["reason"], first["message"]) == ("NotHotCapable", NOT_STORED)
    second = upgrade(pod, "read", revision=f"{first['revision']}-2", configuration=given)
    assert (second["state"], serves(pod)) == ("committed", ("v1", "from the kubelet", ""))


def test_values_of_an_earlier_release_are_hidden_and_end_with_their_revision(tmp_path):
    store, settings = Store(tmp_path / "store", 1 << 30), PodSettings(values={"A": "secret-1"})
    record = RevisionRecord(revision="r", program=Program(file="", sha256="", settings=settings))
    earlier = {"revisions/r.json": record, "images/a.settings": ReadSettings(settings=settings)}
    for name, content in earlier.items():
        (store.root / name).write_bytes(msgspec.json.encode(content))
        os.utime(store.root / name, (1, 1))
    migrate(store)
    assert places(tmp_path, "secret-1") == {("store", 0o600)}
    assert [store.revision("r"), store.settings.read("a")] == list(earlier.values())
    assert store.settings.read_at("a") == 1
    store.prune(set(), newest=0)
    assert list((store.root / "revisions").iterdir()) == []


def test_only_the_agent_can_read_what_another_user_has_brought(folder):
    images = Store(folder / "store", 1 << 30).root / "images"
    os.chown(images, AGENT, AGENT)
    command = [shutil.copy(launcher_binary(), folder), "take", "--settings", images / "a.settings"]
    subprocess.run(command, env=with_level("secret-1"), user=APP, check=True)
    (file,) = files_with(b"secret-1", images)

    def reads(user):
        return subprocess.run(["cat", file], user=user, capture_output=True, check=False).stdout

    assert reads(AGENT)
    assert not reads(OTHER), "although it has the file's group"


def test_the_containers_environment_is_no_file_of_the_image(tmp_path):
    store = Store(tmp_path / "store", 1 << 30)
    assert take(store.root, Path("/proc/self/environ"), **with_level("secret-1")) == 1
    assert files_with(b"it is not a part of the image", store.root)
    assert not files_with(b"secret-1", store.root)
