"""Texts of manifests that kubectl and the API server accept or refuse.

tests/unit/kubectl checks the linter with them, tests/e2e/test_lint.py checks them with kubectl.
"""

from dataclasses import dataclass

WORKLOAD = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {app: web}}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web, hotupgrade.io/name: web}}
    spec:
      containers: [{name: web, image: "web:1", command: [/app/server]}]
"""
HOT_UPGRADE = """\
apiVersion: hotupgrade.io/v1alpha1
kind: HotUpgrade
metadata:
  name: web
  annotations: {a: b}
spec:
  workloadRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  health: {tcpSocket: {port: 8080}}
  paused: false
"""
WHOLE = f"{WORKLOAD}---\n{HOT_UPGRADE}"
JSON = (
    '{"apiVersion": "hotupgrade.io/v1alpha1", "kind": "HotUpgrade", "metadata": {"name": "web"}, '
    '"spec": {"workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}}'
)
ANNOTATIONS, PAUSED = "  annotations: {a: b}", "  paused: false"
LABELS = "    metadata: {labels: {app: web, hotupgrade.io/name: web}}"
CONTAINERS = '      containers: [{name: web, image: "web:1", command: [/app/server]}]'
OWNER = "{apiVersion: v1, kind: Pod, name: a, uid: b, controller: true}"
SELECTOR = "  selector: {matchLabels: {app: web}}"


def with_line(old: str, new: str) -> str:
    """The manifests with one line replaced."""
    assert WHOLE.count(f"{old}\n") == 1
    return WHOLE.replace(f"{old}\n", f"{new}\n")


ACCEPTED = [
    *(
        with_line(PAUSED, line)
        for line in (
            "  handoff:",
            "  strategy: {steps: [{setPods: 1, pause: }]}",
            "  artifact: {platforms: {linux/amd64: }}",
            "  progressDeadlineSeconds: 60.0",
            "  progressDeadlineSeconds: 6e2",
            "  progressDeadlineSeconds: 0x3c",
            "  strategy: {maxConcurrent: 2.0}",
            "  paused: yes",
            "  paused: true\n  paused: false",
            "  container: !label web",
            "  command: [!!timestamp 2026-01-01, 12:30, 1.8.2, 1e999]",
            "status: {phase: 5}",
        )
    ),
    *(
        with_line(ANNOTATIONS, line)
        for line in (
            "  labels: {release: }",
            "  labels: {example.com/a: B_2}",
            "  annotations: {Example.com/A: 'any text'}",
            "  creationTimestamp: null",
            "  finalizers: [example.com/a]",
            f"  ownerReferences: [{OWNER}]",
            "  creationTimestamp: 2026-01-01T10:00:00Z",
        )
    ),
    JSON + JSON,
    f"{JSON}\n---\n{JSON}",
    f"{JSON}\n{HOT_UPGRADE}",
    JSON.replace('"metadata": {', '"metadata": {"annotations": {"a": "\\ud83d\\ude80"}, '),
    f"apiVersion: hotupgrade.io/v1alpha1\nkind: HotUpgradeList\nitems: [{JSON}]\n",
]


@dataclass(frozen=True)
class Refused:
    """line: of the manifests that contains the mistake. says: a part of lint's answer."""

    text: str
    line: str
    says: str


def refused(old: str, new: str, says: str) -> Refused:
    return Refused(with_line(old, new), new, says)


REFUSED = [
    refused(CONTAINERS, CONTAINERS.replace("name: web,", "name: 12,"), "12 is a whole number"),
    refused(
        CONTAINERS,
        CONTAINERS.replace("name: web,", "name: web, env: [{name: A, value: on}],"),
        "on is true or false",
    ),
    refused(LABELS, LABELS.replace("app: web", "app: web, a b: c"), "must be a label"),
    refused(PAUSED, "  container: 0123456", "0123456 is a whole number"),
    refused(PAUSED, "  container: 1234e56", "1234e56 is a number"),
    refused(PAUSED, "  container: yes", "yes is true or false"),
    refused(PAUSED, "  container: .inf", ".inf is a number"),
    refused(PAUSED, "  progressDeadlineSeconds: 1e30", "1e30 is"),
    refused(PAUSED, "  command: [a, ~]", "is empty"),
    refused(PAUSED, "  frobnicate:", "unknown field"),
    refused(PAUSED, "status: {frobnicate: 1}", "unknown field"),
    refused(PAUSED, "  container: {{ .Values.container }}", "helm template"),
    refused(ANNOTATIONS, "  annotations: {a b: c}", "not a valid key"),
    refused(ANNOTATIONS, "  labels: {a: b c}", "must be a label"),
    refused(ANNOTATIONS, "  labels: {a/b/c: d}", "must be a label"),
    refused(ANNOTATIONS, "  labels: {a..b/c: d}", "must be a label"),
    refused(ANNOTATIONS, "  namespace: Shop", "not a valid name"),
    refused(ANNOTATIONS, "  creationTimestamp: yesterday", "not a timestamp"),
    refused(ANNOTATIONS, f"  annotations: {{a: {'b' * (256 << 10)}}}", "at most 262144"),
    refused(
        ANNOTATIONS, f"  ownerReferences: [{OWNER}, {OWNER.replace('b', 'c')}]", "2 controllers"
    ),
    refused(ANNOTATIONS, "  finalizers: [a b]", "is invalid"),
    refused(ANNOTATIONS, "  ownerReferences: [{kind: Pod}]", "is missing"),
    refused(
        ANNOTATIONS,
        "  ownerReferences: [{apiVersion: v1, kind: Pod, name: 1, uid: b}]",
        "1 is a whole number",
    ),
    refused("kind: Deployment", "kind: Deploymnet", "must be Deployment"),
    refused("apiVersion: apps/v1", "apiVersion: v1", "must be apps/v1"),
    refused("kind: HotUpgrade", "kind: hotupgrade", "must be HotUpgrade"),
    refused("kind: HotUpgrade", "frobnicate: 1", "is missing"),
    refused(SELECTOR, "  selector: {matchLabels: {app: api}}", "pods"),
    refused(SELECTOR, "  selector: web", "cannot read the selector"),
    refused(SELECTOR, "  selector:", "must match spec.template"),
    refused(
        "metadata: {name: web, labels: {app: web}}",
        "metadata: {name: 12, labels: {app: web}}",
        "12 is a whole number",
    ),
    Refused(f"%YAML 1.1\n---\n{WHOLE}", "---", "cannot read YAML"),
]
