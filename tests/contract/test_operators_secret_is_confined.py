"""The operator's token, in somebody else's hands, makes no Secret that is worth more than it is."""

import pytest

from tests.admission import Policy, Request
from tests.bad_input.operator_secrets import OWN, REFUSED, changed
from tools.chart import NAMESPACE, Object, objects

pytestmark = pytest.mark.needs("Helm")
OPERATOR = f"system:serviceaccount:{NAMESPACE}:hotupgrade-operator"


@pytest.fixture(scope="module")
def policy() -> Policy:
    (found,) = (
        o
        for o in objects()
        if o["kind"] == "ValidatingAdmissionPolicy" and o["metadata"]["name"].endswith("-secrets")
    )
    return Policy(found)


@pytest.mark.parametrize("old", [None, OWN], ids=["made", "changed"])
@pytest.mark.parametrize("what", REFUSED)
def test_the_operator_writes_nothing_but_its_own_secret(
    what: str, old: Object | None, policy: Policy
) -> None:
    change, why = REFUSED[what]
    (refusal,) = policy.refusals(Request(OPERATOR, NAMESPACE, changed(change), old))
    assert why in refusal


def test_a_secret_of_its_name_elsewhere_is_not_its_own(policy: Policy) -> None:
    elsewhere = changed({"metadata": {"namespace": "shop"}})
    assert policy.refusals(Request(OPERATOR, "shop", elsewhere))


@pytest.mark.parametrize("old", [None, OWN], ids=["made", "changed"])
def test_it_writes_its_own(old: Object | None, policy: Policy) -> None:
    assert policy.refusals(Request(OPERATOR, NAMESPACE, OWN, old)) == []


def test_nobody_else_is_confined(policy: Policy) -> None:
    other = changed({"metadata": {"name": "other"}})
    assert policy.refusals(Request("admin", NAMESPACE, other)) == []
