"""Pure: checks a request before it is sent, with the function that the operator uses."""

from datetime import datetime

import msgspec

from hotupgrade_api.http_url import without_secrets
from hotupgrade_api.request import Request, Verb
from hotupgrade_kubectl.objects.hot_upgrade import HotUpgrade
from hotupgrade_operator.release.delivery.facts import Facts
from hotupgrade_operator.release.delivery.table import delivery
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.image_source import followed_scope
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.resolution import Refusal, Resolution
from hotupgrade_operator.release.model.revisions import last_accepted, target_of
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.rollout.requests import handle


def refusal(request: Request, hot_upgrade: HotUpgrade, now: datetime) -> str:
    """Why the operator would refuse the request; empty if it would not."""
    status, held = hot_upgrade.status, hot_upgrade.spec.paused
    if request.verb is Verb.PAUSE and (status.paused or held):
        return "cannot pause: it is already paused" + (", by spec.paused" if held else "")
    if request.verb is Verb.RESUME and held and not status.paused:
        return "cannot resume: spec.paused is true; set it to false"
    refused = _refused(hot_upgrade)
    seen = Observation(
        namespace=hot_upgrade.metadata.namespace,
        name=hot_upgrade.name,
        uid="",
        generation=hot_upgrade.metadata.generation,
        spec=msgspec.structs.replace(hot_upgrade.spec, artifact=hot_upgrade.artifact),
        status=status,
        request=str(request),
    )
    found = Resolution(refusal=Refusal(Reason.INVALID_SPEC, refused) if refused else None)
    target = last_accepted(status) if refused else target_of(seen, seen.spec, status)
    scope = followed_scope(hot_upgrade.spec.artifact)
    decided = delivery(Facts.of_reconcile(seen, seen.spec, scope, "", ""))
    wanted = Wanted(seen, seen.spec, status, target, found, decided, decided, scope=scope)
    return handle(wanted, status, now).refused


def _refused(hot_upgrade: HotUpgrade) -> str:
    """Why the operator rejects the spec; empty if it accepts it, or has not seen it yet."""
    status = hot_upgrade.status
    accepted = status.accepted_generation == hot_upgrade.metadata.generation
    if accepted or not hot_upgrade.is_observed:
        return ""
    why = next((c.message for c in status.conditions if c.type == "Ready"), "")
    return without_secrets(why)
