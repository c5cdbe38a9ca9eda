"""`hotupgrade-launcher take` in a container with the image: no shell, no /tmp, any UID."""

import hashlib
import os
import shutil
import subprocess
import tarfile
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec
import pytest

from hotupgrade_agent.install import install
from hotupgrade_agent.store import Store
from hotupgrade_api.image_copy import IMAGES, ImageCopy
from hotupgrade_api.pod_layout import LAUNCHER_FILE
from tests.functional.launcher.container import UID, run_in_image
from tests.functional.launcher_process import launcher_binary

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make a container")


class Pod:
    """An image with a program, and a store, as boot leaves it."""

    def __init__(self, folder: Path) -> None:
        self.image, self.store = folder / "image", folder / "store"
        (self.image / "app").mkdir(parents=True)
        self.program = self.image / "app/server"
        self.program.write_bytes(b"#!v2")
        launcher = launcher_binary()
        install(Store(self.store, 2 * launcher.stat().st_size).root, LAUNCHER_FILE, launcher)
        (self.store / "message").touch()
        for path in (self.store, *self.store.rglob("*")):
            os.chown(path, UID, UID)

    def take(self, *args: str) -> subprocess.CompletedProcess[str]:
        launcher = "/volume/bin/hotupgrade-launcher"
        return run_in_image(self.image, self.store, [launcher, "take", *args])

    def result(self) -> ImageCopy:
        return msgspec.json.decode((self.store / IMAGES / "n.json").read_bytes(), type=ImageCopy)

    def message(self) -> str:
        return (self.store / "message").read_text()


@pytest.fixture
def pod() -> Iterator[Pod]:
    with TemporaryDirectory(prefix="hotupgrade-") as name:  # tmp_path is closed to others
        Path(name).chmod(0o755)
        yield Pod(Path(name))


TO = ("--to", f"/volume/{IMAGES}/n")


def test_file_is_copied(pod: Pod) -> None:
    answer = pod.take(*TO, "/app/server")
    assert answer.returncode == 0, answer.stderr
    sha256 = hashlib.sha256(b"#!v2").hexdigest()
    assert pod.result() == ImageCopy(sha256=sha256, size_bytes=4, variables={"PATH": "/"})
    assert (pod.store / IMAGES / "n").read_bytes() == b"#!v2"
    assert pod.message() == f"copied /app/server: 4 bytes, sha256 {sha256}"


def test_folder_is_copied_without_the_volumes_in_it(pod: Pod) -> None:
    answer = pod.take(*TO, "/")
    assert answer.returncode == 0, answer.stderr
    assert pod.result().folder
    with tarfile.open(pod.store / IMAGES / "n") as archive:
        names = archive.getnames()
    assert "app/server" in names
    assert not {"volume", "proc"} & {name.split("/")[0] for name in names}


@pytest.mark.parametrize(
    ("path", "why"),
    [
        ("/app/other", "there is no /app/other in the image"),
        ("/app/secret", f"user {UID} cannot read /app/secret"),
        ("/app", f"user {UID} cannot read /app/secret"),
    ],
)
def test_reason_of_a_failure_is_reported(path: str, why: str, pod: Pod) -> None:
    (pod.image / "app/secret").touch(mode=0o600)
    check = pod.take("--check", path)
    assert check.returncode == 1
    assert pod.message().startswith(f"cannot copy {path}: {why}")
    answer = pod.take(*TO, path)
    assert answer.returncode == 1
    assert pod.result() == ImageCopy(error=pod.message())
    assert answer.stderr == f"hotupgrade-launcher: {pod.message()}\n"


def test_program_that_runs_a_folder_is_recorded_and_must_be_in_the_image(pod: Pod) -> None:
    runner = ("--runner", "node")
    assert pod.take(*TO, *runner, "/app").returncode == 1
    assert pod.message() == "cannot copy /app: there is no node in the image"
    (pod.image / "node").write_bytes(b"v20")
    (pod.image / "node").chmod(0o755)
    assert pod.take(*TO, *runner, "/app").returncode == 0
    assert pod.result().libraries == {"node": hashlib.sha256(b"v20").hexdigest()}


def test_check_copies_nothing(pod: Pod) -> None:
    answer = pod.take("--check", "/app/server")
    assert (answer.returncode, pod.message()) == (0, "/app/server can be copied")
    assert [path.name for path in (pod.store / IMAGES).iterdir()] == ["limit"]


def test_nothing_is_copied_again_into_a_pod_that_has_run(pod: Pod) -> None:
    unless = ("--unless", "/volume/current")
    assert pod.take(*TO, *unless, "/app/server").returncode == 0
    (pod.store / IMAGES / "n").unlink()
    (pod.store / "current").symlink_to("revisions/image.json")  # there is no such record
    assert pod.take(*TO, *unless, "/app/server").returncode == 0
    assert not (pod.store / IMAGES / "n").exists()
    assert pod.message() == "nothing was copied: there is /volume/current"


def test_program_larger_than_the_store_is_refused(pod: Pod) -> None:
    shutil.copy(launcher_binary(), pod.program)
    assert pod.take(*TO, "/app/server").returncode == 1
    assert "the store has no room left" in pod.result().error
