"""The workload's own rollout of another image. A revision is made for one image, so such a rollout
comes before an upgrade that has not begun."""

from datetime import datetime

import msgspec

from hotupgrade_api.resource import IMAGE_REVISION
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.revision import program_of
from hotupgrade_operator.delivery.table import may_roll
from hotupgrade_operator.kube.timestamps import seconds_since
from hotupgrade_operator.model.actions import StartRollingUpdate
from hotupgrade_operator.model.image_process import moved_tag
from hotupgrade_operator.model.observation import Observation
from hotupgrade_operator.model.revisions import Target, current_base, entry

SAME_APPLY_SECONDS = 30.0  # one `kubectl apply` writes HotUpgrade and workload within this time


def is_under_way(seen: Observation) -> bool:
    """Whether some pods do not have the template's image yet."""
    images = {container.image for container in seen.workload.containers}
    agents = [pod.agent for pod in seen.pods if pod.agent]
    old = [agent for agent in agents if agent.base.image not in {*images, ""}]
    # With a partition or OnDelete, a user replaces the pods. Until then they keep what came hot:
    # the program of their own image is an older version.
    is_left = seen.follows_workload and not seen.followed_image
    came_hot = is_left and any(program_of(agent.revision) != IMAGE_REVISION for agent in old)
    return bool(images and old) and (seen.workload.rolling or came_hot)


def comes_first(seen: Observation, status: HotUpgradeStatus, target: Target) -> bool:
    """An upgrade that has begun goes on: the rollout may wait for what it fixes."""
    return status.update_revision != target.revision and is_under_way(seen)


def after_moved_tag(seen: Observation) -> list[StartRollingUpdate]:
    """Replaces pods that got the command of the tag's former image. The webhook could not know."""
    workload, spec = seen.workload, seen.spec
    stays = spec.paused or not may_roll(spec)
    if stays or workload.held or workload.unrollable or seen.images.open:
        return []
    token = moved_tag(seen)
    return [] if token in ("", workload.token) else [StartRollingUpdate(token)]


def restart_upgrade(seen: Observation, status: HotUpgradeStatus, now: datetime) -> HotUpgradeStatus:
    """The upgrade begins again, for the new image, in two cases: one `kubectl apply` changed the
    revision and the image, or the spec was edited after the image changed."""
    if status.update_revision in ("", status.stable_revision):
        return status
    just_begun = seconds_since(status.upgrade_started_at, now) <= SAME_APPLY_SECONDS
    # With a fallback revision, the rollout is the one that the operator started.
    same_apply = just_begun and not status.fallback_revision and is_under_way(seen)
    edited = seen.generation != status.accepted_generation
    if same_apply or (edited and _has_other_image(seen, status)):
        return msgspec.structs.replace(status, update_revision="")
    return status


def _has_other_image(seen: Observation, status: HotUpgradeStatus) -> bool:
    """Whether new pods have another image than the upgrade's revision was made for."""
    known, base = entry(status, status.update_revision), current_base(seen)
    made_for = known.base.image if known and known.artifact and known.base else ""
    return base is not None and made_for not in ("", base.image)
