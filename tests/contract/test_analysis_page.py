"""docs/analysis.md: the example is one that the operator takes, and every name is there."""

import re
from pathlib import Path

import msgspec
import yaml

from hotupgrade_api.analysis import Analysis, Metric, ProcessComparison, RankTest
from hotupgrade_api.analysis_status import MetricPhase
from hotupgrade_api.strategy import Step
from hotupgrade_operator.features.analysis.evaluation import STABLE, UPDATE
from hotupgrade_operator.features.analysis.queries import VARIABLES
from hotupgrade_operator.features.analysis.validation import analysis_problem
from hotupgrade_operator.release.wanted.validation import spec_problem
from tests.unit.kubectl.linted import of_text
from tests.worlds.world import GOOD, spec

PAGE = (Path(__file__).resolve().parents[2] / "docs/analysis.md").read_text()


def test_the_example_is_accepted() -> None:
    found = re.search(r"```yaml\n(spec:.*?)```", PAGE, re.DOTALL)
    assert found
    example = yaml.safe_load(found[1])["spec"]
    analysis = msgspec.convert(example["analysis"], Analysis)
    steps = msgspec.convert(example["strategy"]["steps"], list[Step])
    whole = spec(GOOD, analysis=analysis)
    strategy = msgspec.structs.replace(whole.strategy, steps=steps)
    whole = msgspec.structs.replace(whole, strategy=strategy)
    assert spec_problem(whole) == analysis_problem(whole) == ""


def test_the_template_is_accepted() -> None:
    found = re.search(
        r"```yaml\n(\S+ \S+\nkind: HotUpgradeAnalysisTemplate.*?)```", PAGE, re.DOTALL
    )
    assert found
    assert of_text(found[1]) == []


def test_every_name_and_phase_is_explained() -> None:
    names = {f"$({name})" for name in VARIABLES} | set(UPDATE) | set(STABLE)
    assert not [
        name for name in names | {phase.value for phase in MetricPhase} if f"`{name}`" not in PAGE
    ]
    kinds = (Metric, RankTest, ProcessComparison)
    fields = {field.encode_name for kind in kinds for field in msgspec.structs.fields(kind)}
    assert not [name for name in fields if name not in PAGE]
