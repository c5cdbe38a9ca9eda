"""A simulated cluster whose nodes pull container images and run the operator's ephemeral
containers."""

from dataclasses import dataclass, field, replace
from datetime import UTC, datetime

import msgspec

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.artifact import Artifact, OciSource, Source
from hotupgrade_api.image_copy import CopyResult
from hotupgrade_api.pod_state import PodState
from hotupgrade_operator.objects.kube.pod_template import Container
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.objects.records.image_container import ImageContainer, pull_problem
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.model.actions import AddImageContainer, PodAction, StartUpgrade
from hotupgrade_operator.release.model.image_source import TAG as TAG_OF_REF
from hotupgrade_operator.release.model.image_source import image_source
from hotupgrade_operator.release.model.observation import PodObservation
from tests.worlds.examples import template_of
from tests.worlds.world import Leader, World, world

TAG = "registry.example.com:5000/web:2"
BEHIND_A_SCRIPT = "/usr/local/bin/cache"


def digest(number: int) -> str:
    return "sha256:" + str(number) * 64


def from_image(ref: str = TAG, path: str = "/app/server", version: str = "") -> Artifact:
    return Artifact(source=Source(oci=OciSource(ref=ref, path=path)), version=version)


@dataclass
class ImageWorld(World):
    registry: dict[str, str] = field(  # digests by ref
        default_factory=lambda: {TAG: digest(2), "app:1": digest(1), "app:2": digest(4)}
    )
    added: list[AddImageContainer] = field(default_factory=list)
    # What a comparison reports, by the pod's first image: a path, or else the obstacle.
    differences: dict[str, str] = field(default_factory=dict)
    reported: dict[str, CopyResult] = field(default_factory=dict)  # by the path that is found
    refuses: str = ""  # why the API server refuses ephemeral containers

    def command(self, action: PodAction) -> None:
        if isinstance(action, AddImageContainer):
            self._add(action)
        else:
            super().command(action)

    def fetch(self, action: StartUpgrade) -> None:
        """A program from an image arrives in `run_containers`."""
        if not image_source(action.target.artifact):
            super().fetch(action)

    def run_containers(self) -> None:
        """Every node pulls and runs what its pods have. The agents get their copies."""
        copiers = {each.name for each in self.added if each.copy}
        for pod in self.seen.pods:
            done = tuple(self._run(container, pod) for container in pod.image_containers)
            self.put(msgspec.structs.replace(pod, image_containers=done))
            progress = pod.agent.progress if pod.agent else None
            if progress is None or progress.state is not PodState.FETCHING:
                continue
            began = format_time(datetime.fromtimestamp(progress.started_at, UTC))
            if any(c.finished_at >= began and c.name in copiers for c in done):
                self.fetched(pod)

    def run_pods(self) -> None:
        """Nodes and agents make one step."""
        self.run_containers()
        self.finish()
        self.wait(2)

    def settle(self, rounds: int = 30) -> None:
        leader = Leader(self)
        for _ in range(rounds):
            leader.reconcile_if_due()
            self.run_pods()
        self.reconcile()

    def _add(self, action: AddImageContainer) -> None:
        found = self.find(action.pod.name)
        if self.refuses:
            error = self.refuses
            self.put(
                msgspec.structs.replace(
                    found, image_container_error=error, image_container_forbidden=True
                )
            )
            return
        assert action.name not in {c.name for c in found.image_containers}, "names are unique"
        self.added.append(action)
        containers = (*found.image_containers, ImageContainer(action.name))
        if action.comparison and not found.image_container(action.comparison.lister):
            listed = f"app@{found.image_digest}"
            end = format_time(self.now)
            containers += (ImageContainer(action.comparison.lister, listed, finished_at=end),)
        self.put(msgspec.structs.replace(found, image_containers=containers))

    def _run(self, container: ImageContainer, pod: PodObservation) -> ImageContainer:
        if container.finished_at:
            return container
        added = next(a for a in self.added if (a.name, a.pod.name) == (container.name, pod.name))
        name, _, known = added.image.partition("@")
        resolved = known or self.registry.get(added.image, "")
        if not resolved:
            problem = pull_problem("ErrImagePull", f"{added.image}: not found")
            return replace(container, problem=problem)
        end = format_time(self.now)
        ended = ImageContainer(container.name, f"{TAG_OF_REF.sub('', name)}@{resolved}", "", end)
        if added.comparison is None:
            return ended
        found = self.differences.get(pod.first_image, "/app/server")
        if " " in found:
            return replace(ended, problem=found)
        path = added.comparison.wanted.path or found
        brought = CopyResult(path=path, differences=1, by_name=path == BEHIND_A_SCRIPT)
        brought = self.reported.get(path, brought)
        return replace(ended, message=msgspec.json.encode(brought).decode())


def image_world(
    artifact: Artifact,
    pods: int = 3,
    container_command: tuple[str, ...] = ("/app/server",),
    **more: object,
) -> ImageWorld:
    made = world(artifact, pods, **more)
    containers = (Container("web", command=container_command, image="app:1"),)
    return ImageWorld(replace(made.seen, workload=Workload(spec=template_of(*containers))))


def fail_with_other_libraries(w: ImageWorld) -> None:
    """Every launcher refuses the new program. Returns when a rolling update starts, if one does."""
    for _ in range(30):
        w.reconcile()
        if w.rolls:
            return
        w.run_containers()
        for pod in w.seen.pods:
            if pod.agent and pod.agent.progress and pod.agent.progress.state is PodState.WATCHING:
                w.fail(pod, FailureReason.OTHER_LIBRARIES, "libc.so.6 differs")
        w.wait(2)
