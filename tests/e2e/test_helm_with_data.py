"""Helm releases a database with one pod, and rolls a broken version back."""

import json

import pytest

from tests.e2e import ledger
from tests.e2e.commands import run
from tests.e2e.ledger import NAME, Ledger, LedgerImages
from tests.stories.story import App, Flaw, Kind, Scope, Shape
from tools.go_tools import binary

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("real_back_off")]

WAIT = ("--wait", "--timeout=280s")


def is_halted(namespace):
    return (halted := namespace.condition(NAME, "Halted")) and halted.status == "True"


def backs_off(namespace):
    """Helm 4 takes a StatefulSet with such a pod for failed."""
    pods = namespace.cluster.list("pod", namespace.name, f"app={NAME}")
    states = (each["state"] for pod in pods for each in pod["status"].get("containerStatuses", ()))
    return any(each.get("waiting", {}).get("reason") == "CrashLoopBackOff" for each in states)


@pytest.mark.parametrize("scope", list(reversed(Scope)))
@pytest.mark.parametrize("kind", Kind)
def test_rollback_succeeds_while_the_broken_version_crashes(
    kind, scope, namespace, images, tmp_path
):
    shape = Shape(kind, 1, App.DATABASE, scope)
    database, versions = Ledger(namespace, shape), LedgerImages(images)
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text(f"{{apiVersion: v2, name: {NAME}, version: 1.0.0}}")

    def helm(*words):
        done = run(namespace, binary("helm"), *words)
        assert done.returncode == 0, done.stderr + namespace.diagnostics()

    def release(image, *options):
        (tmp_path / "templates/app.yaml").write_text(json.dumps(ledger.workload(shape, image)))
        helm("upgrade", "--install", NAME, tmp_path, *options)

    def served():
        return [answer and answer.version for answer in database.answers()]

    # Beside the chart, as after `enable`. Helm then waits only for the workload.
    namespace.apply(ledger.hot_upgrade(shape))
    release(versions.get(1), *WAIT)
    namespace.until_condition(NAME, "Ready", "Upgraded")
    (first,) = namespace.pods(NAME)

    release(versions.get(2), *WAIT)
    assert (served(), [pod.uid for pod in namespace.pods(NAME)]) == ([2], [first.uid])

    release(versions.get(3, Flaw.BROKEN))
    namespace.until("a halt", lambda: is_halted(namespace), 280)
    namespace.until("a back-off", lambda: backs_off(namespace), 280)
    helm("rollback", NAME, *WAIT)
    assert served() == [2]
    data = database.data()
    assert data.acknowledged <= data.stored
