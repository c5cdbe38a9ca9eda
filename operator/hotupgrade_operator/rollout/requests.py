"""Phase 2 of a plan: what a user requests with the annotation hotupgrade.io/request.

Each request is handled once: status.handledRequest keeps it, also where it was refused.
"""

from dataclasses import dataclass
from datetime import datetime

import msgspec

from hotupgrade_api.request import Request, Verb, parse
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.model.wanted import Wanted
from hotupgrade_operator.rollout import request_verbs
from hotupgrade_operator.rollout.request_verbs import CannotDo

MOST_CHARACTERS = 200
NEEDS_VALID_SPEC = (Verb.PROMOTE, Verb.PROMOTE_FULL, Verb.RETRY, Verb.RESTART)


@dataclass(frozen=True)
class Handled:
    status: HotUpgradeStatus
    refused: str = ""  # why
    done: str = ""  # the verb


def handle(wanted: Wanted, status: HotUpgradeStatus, now: datetime) -> Handled:
    text = wanted.seen.request[:MOST_CHARACTERS]
    if not text or text == status.handled_request:
        return Handled(status)
    status = msgspec.structs.replace(status, handled_request=text, request_refused="")
    if not status.observed_generation:
        return Handled(status)  # the HotUpgrade was restored from a copy, with an old request
    try:
        request = _read(text, wanted)
        return Handled(_change(request, wanted, status, now), done=request.verb.value)
    except CannotDo as error:
        refused = str(error)
        return Handled(msgspec.structs.replace(status, request_refused=refused), refused)


def _read(text: str, wanted: Wanted) -> Request:
    request = parse(text)
    if request is None:
        raise CannotDo(
            f"cannot read the request {text[:80]!r}: must be VERB/TOKEN; the verbs are "
            f"{', '.join(Verb)}"
        )
    if wanted.refusal is not None and request.verb in NEEDS_VALID_SPEC:
        raise CannotDo(f"cannot {request.verb}: {wanted.refusal.message}")
    return request


def _change(
    request: Request, wanted: Wanted, status: HotUpgradeStatus, now: datetime
) -> HotUpgradeStatus:
    match request.verb:
        case Verb.PAUSE:
            return request_verbs.pause(status, wanted)
        case Verb.RESUME:
            return request_verbs.resume(status, now)
        case Verb.PROMOTE | Verb.PROMOTE_FULL:
            full = request.verb is Verb.PROMOTE_FULL
            return request_verbs.promote(wanted, status, full, now)
        case Verb.ABORT:
            return request_verbs.abort(wanted, status, now)
        case Verb.RETRY:
            return request_verbs.retry(status, wanted)
        case Verb.RESTART:
            return request_verbs.restart(wanted, status)
        case Verb.UNDO:
            return request_verbs.undo(wanted, status, now)
        case Verb.UNDO_TO:
            return request_verbs.undo_to(wanted, status, request.version, now)
