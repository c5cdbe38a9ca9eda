"""Example artifacts, specs and pods for tests of the operator."""

from datetime import UTC, datetime

import msgspec

from hotupgrade_api.agent_messages import AgentStatus
from hotupgrade_api.artifact import Artifact, HttpSource, Source
from hotupgrade_api.launcher_status import Base, LauncherStatus, Mode
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.revision import program_of, revision_of
from hotupgrade_api.spec import HotUpgradeSpec, WorkloadRef
from hotupgrade_operator.objects.kube.pod_template import WorkloadSpec
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.delivery.checks.table import delivery
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.wanted import AssessedPod, Release
from hotupgrade_operator.release.wanted.pods import assess

NOW = datetime(2026, 1, 1, tzinfo=UTC)
GOOD = Artifact(source=Source(http=HttpSource(url="http://a/2")), sha256="2" * 64, version="2")
BAD = Artifact(source=Source(http=HttpSource(url="http://a/3")), sha256="3" * 64, version="3")
WORKLOAD = WorkloadRef(api_version="apps/v1", kind="Deployment", name="web")


def is_bad(revision: str) -> bool:
    return program_of(revision) == revision_of(BAD)


def spec(artifact: Artifact | None, **more: object) -> HotUpgradeSpec:
    return msgspec.structs.replace(HotUpgradeSpec(workload_ref=WORKLOAD, artifact=artifact), **more)


def pod(name: str, image: str = "app:1") -> PodObservation:
    agent = AgentStatus(
        pod_uid=name,
        sequence=0,
        agent_version="1",
        base=Base(image=image),
        launcher=LauncherStatus(sequence=1, mode=Mode.TRANSPARENT),
        hot_upgrade_uid="u",
        trust="t",
    )
    return PodObservation(
        name=name, uid=name, agent=agent, revision_label="image", first_image=image
    )


SECOND = msgspec.structs.replace(GOOD, sha256="4" * 64, version="4")
LAST = msgspec.structs.replace(GOOD, sha256="5" * 64, version="5")
ARTIFACTS = (None, GOOD, SECOND, BAD)


def assessed(wanted: HotUpgradeSpec, **changes: object) -> AssessedPod:
    """changes: of the observed pod."""
    pods = (msgspec.structs.replace(pod("web-1"), **changes),)
    seen = Observation("d", "web", "u", 1, wanted, HotUpgradeStatus(), pods)
    decided = delivery(facts_of(wanted, seen.workload))
    return assess(seen, Release.NAMED, wanted, decided, NOW, uninjected_pods_stay=False)[0]


def template_of(*containers, init=(), within=None):
    """A workload's spec with these containers. within: the spec that gets them."""
    whole = within or WorkloadSpec()
    pod_spec, changed = whole.template.spec, msgspec.structs.replace
    pod_spec = changed(
        pod_spec, containers=containers, init_containers=init or pod_spec.init_containers
    )
    return changed(whole, template=changed(whole.template, spec=pod_spec))


def facts_of(wanted, workload, whole=True):
    return Facts.of_manifest(wanted, workload, can_change_images=whole)
