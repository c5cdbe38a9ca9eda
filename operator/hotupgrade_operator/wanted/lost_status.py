"""What a lost status knew, as far as other objects tell.

A restore drops the status, and so does deleting the HotUpgrade and creating it again. Without this
module, the operator would take each pod's first image for the stable version, and go back to it.
"""

from collections import Counter
from datetime import datetime

from msgspec.structs import replace

from hotupgrade_api.resource import IMAGE_REVISION
from hotupgrade_api.resource_status import HistoryEntry, HotUpgradeStatus
from hotupgrade_api.revision import program_of
from hotupgrade_operator.kube.timestamps import format_time
from hotupgrade_operator.model.observation import Observation
from hotupgrade_operator.model.revisions import STABLE, entry
from hotupgrade_operator.model.wanted import AssessedPod, Wanted


def with_started(seen: Observation) -> HotUpgradeStatus:
    """Takes the version that may have changed data from the hold. A status that knows this version
    is newer than the hold: a user may just have allowed the pods to go back."""
    status, started = seen.status, seen.workload.hold.started
    if not started.revision or status.started.revision or entry(status, started.revision):
        return status
    return replace(status, started=started)


def with_stable_revision(wanted: Wanted, now: datetime) -> HotUpgradeStatus | None:
    """Takes the stable revision from the pods. None: the status lacks none.

    Only its ID is known. Each pod can roll back to it from its own store, but no other pod starts
    with a revision only because an agent reports it.
    """
    status = wanted.seen.status
    if status.stable_revision != IMAGE_REVISION:
        return None
    known = {IMAGE_REVISION, status.started.revision, *(each.revision for each in status.history)}
    pods = _with_good_image(wanted) or _majority(wanted)
    pod = next((each for each in pods if each.committed_revision not in known), None)
    if pod is None:
        return None
    found = HistoryEntry(
        revision=pod.committed_revision,
        version=pod.agent.version if pod.agent else pod.version_annotation,
        image=pod.running_image,
        result=STABLE,
        time=format_time(now),
    )
    history = [found, *status.history]
    return replace(
        status, stable_revision=found.revision, stable_version=found.version, history=history
    )


def pods_got_hot(seen: Observation, image: str) -> bool:
    """Whether all pods run the image, and some got it hot. A pod that was restored without the
    webhook has it in its container, and its empty store has no committed revision to learn from."""
    if seen.workload.held or seen.workload.rolling:
        return False
    pods = [pod for pod in seen.pods if not pod.terminating]
    older = [pod for pod in pods if pod.first_image not in ("", image)]
    return bool(older) and all(pod.running_image == image for pod in older)


def _with_good_image(wanted: Wanted) -> list[AssessedPod]:
    """The pods that got the workload's last good image hot. One is enough: the others may be new,
    or have the next image already."""
    workload, hold = wanted.seen.workload, wanted.seen.workload.hold.record
    if not wanted.follows_workload or (hold is None and (workload.held or workload.rolling)):
        return []
    image = hold.good_image if hold else wanted.app.image
    return [
        pod
        for pod in wanted.pods
        if pod.running_image == image and not pod.terminating
        if program_of(pod.committed_revision) != IMAGE_REVISION
        # In a release, a pod's annotation changes before its revision, or after it.
        if hold is None or _is_settled(pod)
    ]


def _is_settled(pod: AssessedPod) -> bool:
    is_published = pod.revision == pod.committed_revision == pod.revision_label != ""
    return is_published and not (pod.is_stopping_first or pod.is_down)


def _majority(wanted: Wanted) -> list[AssessedPod]:
    """The pods of the revision that more than half of the agents report, unless that is the target:
    it must still prove itself."""
    pods = [pod for pod in wanted.pods if pod.agent and not pod.terminating]
    if wanted.refusal is not None or not pods:
        return []
    revision, count = Counter(pod.committed_revision for pod in pods).most_common(1)[0]
    if revision == wanted.target.revision or 2 * count <= len(pods):
        return []
    found = (pod for pod in pods if pod.committed_revision == revision)
    return sorted(found, key=lambda pod: pod.revision != revision)  # its agent names the version
