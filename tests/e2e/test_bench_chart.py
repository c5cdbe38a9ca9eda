"""`make bench-chart` on the example chart, and on a database whose release is broken."""

import json
import re
import subprocess
import sys

import pytest

from bench.chart.table import HEAD, ROLLBACK_HEAD
from tests.e2e import ledger, manifests
from tests.e2e.example_images import example_images
from tests.e2e.registry import pull_secret
from tests.reports import ROOT
from tests.stories.story import App, Flaw, Kind, Scope, Shape


@pytest.mark.long
def test_example_chart_gets_a_complete_row_and_nothing_is_left(cluster, operator, tmp_path):
    (values := tmp_path / "values.yaml").write_text("hotUpgrade: {enabled: false}")
    command = [sys.executable, "-m", "bench.chart", "examples/helm-chart", f"--values={values}"]
    command += ["--old=image.tag=v1", "--new=image.tag=v2", "--workload=deployment/{release}"]
    command += ["--url=http://{release}:80", "--enable=--rollback-window=2", f"--logs={tmp_path}"]
    with example_images(cluster, tmp_path) as images:
        images.push("web")
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    name, own, gaps, failed, stayed, _ = done.stdout.removeprefix(HEAD).strip("| \n").split(" | ")
    assert (name, stayed) == ("helm-chart", "yes")
    assert failed.startswith("0 / ")
    assert len([float(each) for each in (own, *gaps.split(" / "))]) == 3
    assert re.search("bench-plain.*pods_stayed=False", done.stderr)
    assert "hotupgrade/bench-hot-" in (tmp_path / "hot/commands.log").read_text()
    assert "bench-" not in cluster.kubectl("get", "deployments", "--all-namespaces", "-o", "name")


def write_database_chart(folder, kind, volumes):
    """Each copy has a folder of its own in volumes."""
    shape, name = Shape(kind, 1, App.DATABASE, Scope.IMAGE), "{{ .Release.Name }}"
    workload = ledger.workload(shape, "{{ .Values.image }}", enabled=False)
    workload["spec"].pop("volumeClaimTemplates", None)
    pod = workload["spec"]["template"]["spec"]
    pod["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
    pod["containers"][0]["volumeMounts"][0]["subPath"] = name
    disk = {"capacity": ledger.SIZE, "hostPath": {"path": str(volumes)}, **ledger.ACCESS}
    head = {"apiVersion": "v1", "metadata": {"name": name}}
    volume = {**head, "kind": "PersistentVolume", "spec": disk}
    claim = {**head, "kind": "PersistentVolumeClaim", "spec": {**ledger.CLAIM, "volumeName": name}}
    objects = (workload, manifests.service(ledger.NAME), pull_secret(), volume, claim)
    (folder / "templates").mkdir(parents=True)
    (folder / "Chart.yaml").write_text("{apiVersion: v2, name: ledger, version: 1.0.0}")
    (folder / "templates/all.yaml").write_text("\n---\n".join(map(json.dumps, objects)))


@pytest.mark.long
@pytest.mark.usefixtures("operator", "real_back_off")
@pytest.mark.parametrize("kind", Kind)
def test_broken_release_gets_the_ratio_of_its_outages(kind, cluster, images, tmp_path):
    """With `-s`, it prints the table."""
    (volumes := cluster.layout.data / "volumes" / f"bench-{kind}").mkdir(parents=True)
    volumes.chmod(0o777)
    write_database_chart(chart := tmp_path / "ledger", kind, volumes)
    versions = ledger.LedgerImages(images)
    command = [sys.executable, "-m", "bench.chart", chart, "--broken", f"--logs={tmp_path}"]
    command += [f"--old=image={versions.get(1)}", f"--new=image={versions.get(2, Flaw.BROKEN)}"]
    command += [f"--workload={kind.lower()}/ledger", "--url=http://ledger:80", f"--name={kind}"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    print(done.stderr, done.stdout, sep="")
    assert done.returncode == 0
    _, _, ratio, failed, helm = done.stdout.removeprefix(ROLLBACK_HEAD).strip("| \n").split(" | ")
    assert float(ratio) > 0
    assert all(int(each) > 0 for each in failed.split(" / "))
    assert helm.startswith("yes / ")
