"""Outside of an upgrade, a request passes no program of hotupgrade."""

from tests.e2e.agent import PROGRAM
from tests.e2e.manifests import GO, MOVE, Options
from tests.e2e.node import processes_of
from tests.e2e.workload import Workload, response


def test_upgraded_app_answers_while_launcher_and_agent_are_stopped(namespace, artifacts):
    workload = Workload(namespace, "web", GO, Options(replicas=1, handoff=MOVE))
    workload.upgrade(artifacts.spec("v2", "v2"))
    (pod,) = workload.pods()
    launchers, agents = (processes_of(pod.uid, each) for each in ("hotupgrade-launcher", PROGRAM))
    assert agents and any("run" in each.command for each in launchers)
    for process in {*launchers, *agents}:
        namespace.at_end.callback(process.thaw)
        process.freeze()
    assert {response(pod) for _ in range(20)} == {"v2"}
