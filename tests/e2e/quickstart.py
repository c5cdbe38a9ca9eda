"""`make e2e-quickstart`: the steps of `make quickstart` that need neither kind nor Docker. They
install the operator, so they have a cluster of their own."""

import os
import subprocess

from tests.cluster.images import names
from tests.e2e.example_images import example_images
from tests.e2e.example_reader import PATH, check_quickstart_results, provide_volume
from tests.reports import ROOT, write_report


def quickstart(folder, *steps):
    done = subprocess.run(
        [ROOT / "deploy/quickstart.sh", *steps],
        env=os.environ | {"PATH": PATH, "TAG": names.TAG, "QUICKSTART_FOLDER": str(folder)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=1800,
        check=False,
    )
    assert done.returncode == 0, done.stdout
    return done.stdout


def test_quickstart_releases_both_apps_and_can_begin_again(cluster, tmp_path):
    (tmp_path / "kubeconfig").symlink_to(cluster.layout.kubeconfig("admin"))
    for image in (names.OPERATOR, names.AGENT):
        pushed = image.replace("localhost", "localhost:5005")
        subprocess.run(["ctr", "images", "tag", "--force", image, pushed], check=True)
    provide_volume(cluster, "quickstart", "data-db-0")
    with example_images(cluster, tmp_path) as images:
        images.push("web", "library/postgres")
        output = quickstart(tmp_path, "install", "web", "postgresql", "next")
    write_report("quickstart", output)
    check_quickstart_results(output)

    quickstart(tmp_path, "install")
    assert cluster.list("pod", "quickstart") == []
