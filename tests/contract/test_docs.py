"""Docs explain every reason that a status can show, and refer only to what exists."""

import ast
import re
import subprocess
from pathlib import Path

import pytest
import yaml

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.resource_status import Phase
from hotupgrade_kubectl.lint.finding import Severity
from hotupgrade_operator.release.model.causes import CauseId
from hotupgrade_operator.release.model.condition import ConditionType, PreflightCheck, Reason
from hotupgrade_operator.release.model.delivery import FallbackReason
from hotupgrade_operator.release.pods.rollout_state import REPORTED
from tests.contract.surface.reasons import reasons
from tests.unit.kubectl.linted import of_text

ROOT = Path(__file__).resolve().parents[2]
REASONS = (ROOT / "docs/troubleshoot.md").read_text()
TRACKED = subprocess.check_output(["git", "ls-files"], cwd=ROOT, text=True).splitlines()
PAGES = [ROOT / name for name in TRACKED if name.endswith(".md")]
README, MANUAL = ROOT / "README.md", sorted(ROOT.glob("docs/*.md"))
# The manifest that each task's page quotes. tests/e2e/test_examples.py applies them.
TASKS = {
    "release-a-binary": "service/hotupgrade.yaml",
    "canary": "service/canary.yaml",
    "cluster": "service/hotupgrade.yaml",
    "monitor": "service/monitoring.yaml",
    "upgrade": "web/web.yaml",
    "postgresql": "postgresql/postgresql.yaml",
    "analysis": "canary/canary.yaml",
    "gitops": "helm-chart/templates/hotupgrade.yaml",
    "configuration": "migration/migration.yaml",
}
# The pages that the charts, messages and dashboards of releases name, and what they promise there.
RELEASED_PAGES = {
    "analysis": ["allowedHosts"],
    "artifacts": ["sha256", "agent.artifacts"],
    "backup": ["resource-modifiers.yaml"],
    "canary": ["istio.enabled", "gatewayAPI.enabled"],
    "cluster": ["autoscaling.enabled", "resize.enabled"],
    "gitops": ["argocd/health.yaml", "argocd/actions.yaml", "argocd/workloads.yaml"],
    "hosts": ["LauncherFailed"],
    "install": ["operator.hostNetwork", "images.all", "helm uninstall"],
    "limits": ["raise its memory limit"],
    "monitor": ["notifications.allowedHosts", "monitoring.prometheusRule.runbooks"],
    "policies": ["exception"],
    "postgresql": ["examples/postgresql"],
    "quickstart": ["What can go wrong"],
    "rolling-updates": ["template-changed"],
    "rules": ["images.versionLabels"],
    "security": ["failureLogs.enabled", "images.whole"],
    "troubleshoot": ["## Reasons of failed pods"],
    "upgrade": ["images.enabled"],
}
RELEASED_ALERTS = [
    "AgentUnreachable", "AnalysisInconclusive", "ArtifactUnverified", "AutoscalerMisled",
    "CertificateExpiring", "ErrorRateUp", "Fallback", "Halted", "InjectionSuspended", "LatencyUp",
    "MixedRevisions", "NoLeader", "RolledBack", "Stuck", "WebhookMissing",
]  # fmt: skip
WORD = re.compile(r"([A-Z][a-z]+)+")
# What gives a condition or an Event its reason.
WITH_REASON = re.compile(r"true|false|unknown|ConditionContent|Event|Fallback|Invalid|Rejection")


@pytest.mark.parametrize("reason", [r.value for r in FailureReason])
def test_every_failure_reason_is_explained(reason: str) -> None:
    assert f"| `{reason}` |" in REASONS


@pytest.mark.parametrize("rollout_state", [s.value for s in REPORTED])
def test_every_standing_of_a_pod_is_explained(rollout_state: str) -> None:
    assert f"| `{rollout_state}` |" in REASONS


@pytest.mark.parametrize("word", [*ConditionType, *sorted(reasons() - {Reason.NOT_IMPLEMENTED})])
def test_every_condition_and_reason_is_explained(word: str) -> None:
    assert f"`{word}`" in REASONS


def test_every_reason_is_in_an_enum() -> None:
    """Only then do the tests compare it with earlier releases."""
    for path in ROOT.glob("operator/hotupgrade_operator/**/*.py"):
        for call in ast.walk(ast.parse(path.read_text())):
            if isinstance(call, ast.Call) and WITH_REASON.fullmatch(ast.unparse(call.func)):
                texts = [each.value for each in call.args if isinstance(each, ast.Constant)]
                literals = {text for text in texts if WORD.fullmatch(str(text))}
                assert literals <= {"True", "False", "Unknown"}, path


@pytest.mark.parametrize("check", PreflightCheck)
def test_every_check_of_preflight_is_explained(check: str) -> None:
    assert f"| `{check}` |" in REASONS


def test_every_phase_is_explained() -> None:
    assert not [phase for phase in Phase if f"`{phase.value}`" not in REASONS]


@pytest.mark.parametrize("page", PAGES, ids=lambda path: str(path.relative_to(ROOT)))
def test_every_link_leads_somewhere(page: Path) -> None:
    text = re.sub(r"`[^`\n]*`", "", page.read_text())
    links = [link for link in re.findall(r"\]\(([^)]+)\)", text) if "://" not in link]
    assert [link for link in links if not exists(page.parent, link, page.name)] == []


def test_every_page_that_code_and_messages_name_exists() -> None:
    sources = [name for name in TRACKED if not name.startswith("tests/contract/released")]
    named = {
        link.decode()
        for name in sources
        for link in re.findall(
            rb"(?<![\w/.])docs/[\w/-]+\.md(?:#[a-z0-9-]+)?", (ROOT / name).read_bytes()
        )
    }
    assert named
    assert [link for link in named if not exists(ROOT, link)] == []


def exists(folder: Path, link: str, own_name: str = "") -> bool:
    """Whether the file is there, and has a heading or an anchor for the link's fragment."""
    name, _, fragment = link.partition("#")
    file = folder / (name or own_name)
    if not fragment or not file.exists():
        return file.exists()
    text = file.read_text()
    headings = re.findall(r"^#+ (.*)$", text, re.MULTILINE) + re.findall(r'<a id="(.*?)"', text)
    return fragment in {re.sub(r"[^\w -]", "", each.lower()).replace(" ", "-") for each in headings}


@pytest.mark.parametrize("name", RELEASED_PAGES)
def test_page_that_a_release_names_still_has_its_subject(name: str) -> None:
    text = " ".join((ROOT / "docs" / f"{name}.md").read_text().split())
    assert [subject for subject in RELEASED_PAGES[name] if subject not in text] == []


@pytest.mark.parametrize("alert", RELEASED_ALERTS)
def test_link_of_a_released_alert_leads_to_its_runbook(alert: str) -> None:
    assert exists(ROOT / "docs", f"monitor.md#hotupgrade{alert.lower()}")


@pytest.mark.parametrize("link", ["cluster.md#service-meshes", "install.md#certificates"])
def test_link_of_a_released_message_leads_to_its_section(link: str) -> None:
    assert exists(ROOT / "docs", link)


def test_readme_and_navigation_list_every_page() -> None:
    listed = re.findall(r"\(docs/([\w-]+\.md)\)", README.read_text().partition("## The manual")[2])
    assert sorted(listed) == [page.name for page in MANUAL]
    assert re.findall(r"  - .*: ([\w-]+\.md)", (ROOT / "mkdocs.yml").read_text()) == listed


@pytest.mark.parametrize("name", TASKS)
def test_page_of_a_task_has_a_whole_manifest_of_the_examples(name: str) -> None:
    manifest = (ROOT / "examples" / TASKS[name]).read_text()
    assert f"```yaml\n{manifest}```" in (ROOT / "docs" / f"{name}.md").read_text()


def test_figures_of_the_readme_are_those_of_their_section() -> None:
    sections = (ROOT / "docs/performance.md").read_text().split("\n## ")
    by_anchor = {each.partition("\n")[0].lower().replace(" ", "-"): each for each in sections}
    rows = re.findall(r"^\| .*\(docs/performance\.md#([\w-]+)\).*?\|(.*)", README.read_text(), re.M)
    assert rows
    for anchor, cells in rows:
        figures = re.findall(r" (\d+(?:\.\d+)?)\b(?!%)", cells)
        assert figures
        assert [each for each in figures if f"| {each} " not in by_anchor[anchor]] == []


@pytest.mark.parametrize("cause", FallbackReason)
def test_every_reason_for_a_rolling_update_has_a_cure(cause: FallbackReason) -> None:
    assert f"| `{cause.value}` |" in (ROOT / "docs/rolling-updates.md").read_text()


def test_every_id_of_a_cause_has_one_anchor() -> None:
    anchors = re.findall(r'<a id="(.*?)"', (ROOT / "docs/rolling-updates.md").read_text())
    assert sorted(anchors) == sorted(CauseId)


def test_every_hot_upgrade_in_the_manual_passes_lint() -> None:
    """Also a part of a spec. Quoted files have their own tests."""
    head = {"apiVersion": "hotupgrade.io/v1alpha1", "kind": "HotUpgrade", "metadata": {"name": "a"}}
    least = {
        "workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
        "artifact": {"source": {"oci": {}}},
    }
    text = "".join(page.read_text() for page in (README, *MANUAL))
    start = r"spec:|apiVersion: \S+\nkind: HotUpgrade\n"
    blocks = re.findall(rf"(?<!-->)\n\n```yaml\n((?:{start}).*?)```", text, re.DOTALL)
    assert blocks
    for part in yaml.safe_load_all("---\n".join(blocks)):
        whole = part if "kind" in part else {**head, "spec": least | part["spec"]}
        found = of_text(yaml.safe_dump(whole))
        assert [each for each in found if each.severity is Severity.ERROR] == []


def test_every_go_test_that_the_launchers_page_names_exists() -> None:
    """A name that ends in `...` is the beginning of one or more names."""
    launcher = ROOT / "sidecar/launcher"
    sources = "".join(path.read_text() for path in launcher.rglob("*_test.go"))
    named = re.findall(r"`(Test\w+)(\.\.\.)?`", (launcher / "internals.md").read_text())
    assert named
    missing = [name for name, more in named if f"func {name}{'' if more else '('}" not in sources]
    assert missing == []
