"""`make bench-chart` on the example chart."""

import re
import subprocess
import sys

import pytest

from bench.chart.table import HEAD
from tests.e2e.example_images import example_images
from tests.reports import ROOT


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
