"""Decides which named version a new or restored pod must start in the place of its image's program.

A named version is for the images with the program that it has replaced. Only a pod can see that
program, and its launcher decides with it. The history keeps what the pods have reported, so that
the webhook can pass it to the next pod. data_versions.py says which version has touched the data.
"""

import dataclasses
from collections.abc import Sequence

from msgspec.structs import replace

from hotupgrade_api.agent_messages import AgentStatus
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.launcher_status import MOST_ARCHITECTURES, Base
from hotupgrade_api.resource_status import HistoryEntry, RememberedStatus
from hotupgrade_api.revision import program_of
from hotupgrade_api.spec import OnFetchFailure
from hotupgrade_operator.objects.kube.workload_kind import can_be_held
from hotupgrade_operator.objects.records import running
from hotupgrade_operator.release.model.image_source import follows_workload
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.origin import is_other_release
from hotupgrade_operator.release.model.revisions import Target, entry, from_history
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.standing import Standing, Standings


def needed_revision(wanted: Wanted) -> str:
    """Returns the newest named version that new pods start; empty if they start their image's."""
    memory = wanted.memory
    if follows_workload(wanted.seen.spec.artifact):
        return ""
    newest_first = memory.fallback_revision, memory.touched.revision, memory.stable_revision
    named = (each for each in newest_first if program_of(each) not in ("", IMAGE_REVISION))
    found = (from_history(memory, each) for each in named)
    return next((e.revision for e in found if not (e.image or _has_ended(wanted, e))), "")


def data_revision(wanted: Wanted) -> str:
    """Returns the named version that a new pod must get, because its image's program may be older
    than the data. The chart's admission-data.yaml refuses a pod that the webhook has missed."""
    return needed_revision(wanted) if wanted.delivery.keeps_data else ""


def unrecorded_revision(wanted: Wanted) -> str:
    """Returns the named version that only the status has. The same policy guards that."""
    revision, record = needed_revision(wanted), wanted.seen.workload.data_version
    is_known = from_history(wanted.memory, revision).artifact is not None
    return revision if is_known and not (record and record.has(program_of(revision))) else ""


def can_record(wanted: Wanted) -> bool:
    return wanted.seen.workload.found and can_be_held(wanted.seen.spec.workload_ref)


def is_superseded(memory: RememberedStatus, revision: str) -> bool:
    found = entry(memory, revision)
    return found is not None and found.superseded


def _has_ended(wanted: Wanted, version: Target) -> bool:
    """Returns whether another program has followed it in all pods. The template alone cannot tell:
    a webhook may rename its image, or a rollout be unfinished."""
    if not is_superseded(wanted.memory, version.revision) or wanted.app.image == version.base_image:
        return False
    if any(pod.first_image in ("", version.base_image) for pod in wanted.pods):
        return False
    return all(pod.agent.base.is_other_image(version.base) for pod in wanted.pods if pod.agent)


def to_boot(wanted: Wanted, version: Target) -> BootConfig | None:
    """Returns what a pod starts with if the status does not know the version; None if its image
    decides. An app with data waits for its artifact, whatever spec.newPods says."""
    if not version.is_named:
        return None
    chosen = wanted.spec.new_pods.on_fetch_failure
    return BootConfig(
        revision=program_of(version.revision),
        version=version.version,
        artifact=version.artifact,
        base=version.base or Base(),
        on_fetch_failure=(OnFetchFailure.WAIT if wanted.delivery.keeps_data else chosen).value,
    )


def version_to_restore(wanted: Wanted, revision: str) -> BootConfig | None:
    """Returns what a restored pod starts with once it has had this revision."""
    return to_boot(wanted, wanted.known(revision))


def version_to_publish(wanted: Wanted, pod: AssessedPod, revision: str) -> str | None:
    """Corrects the annotation of objects/records/running.py after a rollback or an upgrade
    side by side, which have no permit to stop. Adds it to a pod that has got its version at its
    creation, or from an earlier release. Empty: it is removed. None: it stays, also if the
    status does not know the pod's revision."""
    noted = running.read_version(pod.named_version) if pod.named_version else None
    may_have_data = program_of(revision), program_of(wanted.memory.touched.revision)
    if pod.is_stopping_first or (noted and noted.revision in may_have_data):
        return None
    if noted is None:
        return running.encode_version(version_to_restore(wanted, revision)) or None
    found = wanted.known(revision)
    if program_of(revision) == IMAGE_REVISION or found.image:
        return ""
    return running.encode_version(to_boot(wanted, found)) or None


def may_apply(base: Base, image: str, *, superseded: bool) -> bool:
    """Returns whether a new pod with this image is to fetch the version. `superseded` means that
    another program has followed it: then later releases must not depend on its source."""
    if base.image in ("", image):
        return True
    is_later = superseded and is_other_release(image, base.image)
    return bool(base.program or base.sha256) and not is_later


def with_proven_base(target: Target, standings: Standings) -> Target:
    """Adds the digest of the file that the artifact replaces, as the launchers report it. From then
    on, an image with the same name but another file counts as another image. All launchers must
    report the same digest: one pod alone must not decide what the others boot."""
    bases = {pod.agent.base for pod in standings.at(Standing.DONE) if pod.agent}
    if target.artifact is None or target.image or len(bases) != 1:
        return target
    base = bases.pop()
    # The next pod may be the first on another architecture, where the same image has another file.
    base = replace(base, sha256="") if target.artifact.platforms else base
    return dataclasses.replace(target, base=base)


def with_reports(seen: Observation, memory: Memory) -> Memory:
    """Brings the versions that new pods may get up to date with what running pods report."""
    in_use = memory.stable_revision, memory.touched.revision, memory.update_revision
    if not any(each.revision in in_use and _is_named(each) for each in memory.history):
        return memory
    pods = sorted(seen.pods, key=lambda pod: pod.created, reverse=True)
    agents = [pod.agent if pod.responds else None for pod in pods if not pod.terminating]
    history = [_reported(e, agents) if e.revision in in_use else e for e in memory.history]
    return replace(memory, history=history)


def _is_named(known: HistoryEntry) -> bool:
    return known.artifact is not None and not known.image


def _reported(known: HistoryEntry, agents: Sequence[AgentStatus | None]) -> HistoryEntry:
    """`agents` begins with that of the newest pod, and has None for a pod that does not answer."""
    newest = next(filter(None, agents), None)
    if not (_is_named(known) and known.base and newest):
        return known
    program = program_of(known.revision)
    own = [each.base for each in agents if each and program_of(each.revision) == program]
    base = known.base
    names = {each.image if each.program else "" for each in own}
    if len(own) == len(agents) and len(names) == 1 and not names & {"", base.image}:
        # A user who undoes a later image returns to this name, and `may_apply` must know it then.
        # Without `sha256`, the pods have had several files, as on nodes of two architectures.
        is_one_file = base.sha256 and len(set(own)) == 1
        base = replace(base, image=own[0].image, sha256=own[0].sha256 if is_one_file else "")
    # An architecture may have no pod for a while, so its digest stays.
    reported = sorted({each.program for each in own if each.image == base.image})
    programs = [*dict.fromkeys(filter(None, (*base.program.split(), *reported)))]
    base = replace(base, program=" ".join(programs[:MOST_ARCHITECTURES]))
    runs_own = program_of(newest.revision) == IMAGE_REVISION
    is_other = newest.base.is_other_image(base)
    # A later named version may run on the other image. That does not bring this one back.
    return replace(known, base=base, superseded=is_other and (runs_own or known.superseded))
