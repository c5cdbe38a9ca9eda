"""A request that a policy refuses for good is not repeated for five minutes."""

import pytest

from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.controller.act.refusals import Refusals

POLICY = ApiError("ValidatingAdmissionPolicy 'a' with binding 'a' denied request: no", 422)
WEBHOOK = ApiError('admission webhook "a.example.com" denied the request: no', 400)


def after(errors, pause=2):
    refusals = Refusals()
    for number, error in enumerate(errors):
        refusals.note("patch", error, number * pause)
    return refusals


@pytest.mark.parametrize("error", [POLICY, WEBHOOK])
def test_only_that_request_waits_and_for_five_minutes(error):
    refusals = after([error] * 5)
    assert [refusals.is_refused("patch", now) for now in (9, 307, 308)] == [True, True, False]
    assert not refusals.is_refused("another patch", 9)


@pytest.mark.parametrize(
    ("errors", "pause"),
    [
        ([POLICY] * 4, 2),
        ([POLICY] * 9, 0.1),
        ([*[POLICY] * 4, None, POLICY], 2),
        ([ApiError("exceeded quota: team", 403)] * 5, 2),
        ([ApiError(str(WEBHOOK), 429)] * 5, 2),
    ],
)
def test_a_refusal_that_may_pass_is_repeated(errors, pause):
    assert not after(errors, pause).is_refused("patch", 11)
