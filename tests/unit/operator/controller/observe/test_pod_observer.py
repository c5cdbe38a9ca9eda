"""The observation of a pod is used again until anything changes that it was made from."""

import msgspec
import pytest

from hotupgrade_api.agent_messages import AgentStatus, BootWait, FailureReason, FetchFailure
from hotupgrade_api.handoff import Handoff
from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource import ANNOTATION_INJECTED
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.controller.observe.pod_observer import PodObserver
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.objects.pod import Pod
from hotupgrade_operator.release.model.observation import PodObservation
from tests.worlds.examples import NOW
from tests.worlds.polled_agents import Agents, pod, poller, upgrading


def injected(ready: bool = True) -> Pod:
    made = msgspec.to_builtins(pod(1, ready))
    record = msgspec.json.encode(InjectionRecord(container="web", handoff=Handoff())).decode()
    made["metadata"]["annotations"] = {ANNOTATION_INJECTED: record}
    made["spec"] = {"initContainers": [{"name": "hotupgrade-agent"}]}
    made["status"]["phase"] = "Running"
    return msgspec.convert(made, Pod)


async def test_observation_follows_the_pod_and_the_agent() -> None:
    agents, current = Agents(), injected()
    observer = PodObserver(Cluster(None), poller(agents, [current]))

    async def observe() -> PodObservation:
        observer.update([current])
        (found,) = await observer.with_agents()
        return found

    first = await observe()
    assert (first.ready, first.responds, first.record.container) == (True, True, "web")
    assert await observe() is first

    agents.progress["u1"] = upgrading(PodState.STARTING)
    observer.agents.forget("u1")
    agent = (await observe()).agent
    assert agent is not None
    assert agent.progress == upgrading(PodState.STARTING)

    current = injected(ready=False)
    assert not (await observe()).ready
    assert observer.update([]) == ()
    assert observer.addresses() == {}


@pytest.mark.parametrize(("seconds", "counts"), [(3, False), (10, True)])
async def test_failure_through_a_late_proxy_counts_once_that_had_time(seconds, counts) -> None:
    failure = FetchFailure(reason=FailureReason.FETCH_FAILED)

    class Waiting(Agents):
        def answer(self, pod_uid: str) -> AgentStatus:
            wait = BootWait(revision="r2", source="s", failure=failure)
            status, clock = super().answer(pod_uid), NOW.timestamp() + seconds
            return msgspec.structs.replace(status, launcher=None, boot=wait, clock=clock)

    made, running = msgspec.to_builtins(injected()), {"running": {"startedAt": format_time(NOW)}}
    made["status"]["containerStatuses"] = [{"name": "istio-proxy", "state": running}]
    current = msgspec.convert(made, Pod)
    observer = PodObserver(Cluster(None), poller(Waiting(), [current]))
    observer.update([current])
    (found,) = await observer.with_agents()
    assert (found.agent, found.awaited_revision) == (None, "r2")
    assert found.boot_failure == (failure if counts else None)


def test_pod_that_has_missed_the_webhook_shows_its_images() -> None:
    made = msgspec.to_builtins(pod(1, ready=True))
    made["spec"] = {"containers": [{"name": "web", "image": "web:2"}]}
    current = msgspec.convert(made, Pod)
    (found,) = PodObserver(Cluster(None), poller(Agents(), [current])).update([current])
    assert (found.injected, found.first_image, found.images) == (False, "", (("web", "web:2"),))
