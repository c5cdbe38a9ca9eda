"""Each certificate is renewed in time, and a new CA is trusted long before it signs anything."""

from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509

from hotupgrade_operator.clients.certs.certificates import Identity, renew
from hotupgrade_operator.clients.certs.issuer import DAY

NOW = datetime(2026, 1, 1, tzinfo=UTC)
NAMES = ("hotupgrade.system.svc",)
YEAR = 365 * DAY


def cas(bundle: bytes) -> list[x509.Certificate]:
    return x509.load_pem_x509_certificates(bundle)


def issuer(pem: bytes, bundle: bytes) -> x509.Certificate:
    """The CA of the bundle that signed it. Raises ValueError where none did."""
    leaf = x509.load_pem_x509_certificate(pem)
    for ca in cas(bundle):
        try:
            leaf.verify_directly_issued_by(ca)
            return ca
        except Exception:  # noqa: BLE001  (InvalidSignature: another CA of the same name)
            continue
    raise ValueError("signed by none of them")


def test_first_identity_is_whole_and_survives_its_secret() -> None:
    made = renew(None, NOW, NAMES)
    assert Identity.of_secret(made.secret_data()) == made
    assert renew(made, NOW, NAMES) is made
    for leaf in (made.client, made.webhook):
        issuer(leaf, made.bundle)


def test_secret_that_lacks_a_key_is_named() -> None:
    data = renew(None, NOW, NAMES).secret_data()
    del data["webhook.key"]
    with pytest.raises(KeyError, match=r"webhook\.key"):
        Identity.of_secret(data)


@pytest.mark.parametrize(("days", "renewed"), [(0, False), (59, False), (61, True), (400, True)])
def test_leaves_are_renewed_when_a_third_of_their_time_is_left(days: int, renewed: bool) -> None:
    made = renew(None, NOW, NAMES)
    after = renew(made, NOW + timedelta(days=days), NAMES)
    assert (after.client != made.client) is renewed
    assert (after.webhook != made.webhook) is renewed
    assert after.ca == made.ca


def test_another_service_name_gets_another_certificate() -> None:
    made = renew(None, NOW, NAMES)
    after = renew(made, NOW, ("other.system.svc",))
    assert after.webhook != made.webhook
    assert renew(after, NOW, ("other.system.svc",)) is after


def test_a_new_ca_signs_years_after_agents_got_to_know_it() -> None:
    made = renew(None, NOW, NAMES)
    assert cas(made.bundle) == [*cas(made.ca), *cas(made.next_ca)]
    assert issuer(made.client, made.bundle) == cas(made.ca)[0]
    assert renew(made, NOW + 3 * YEAR, NAMES).ca == made.ca
    later = renew(made, NOW + 4 * YEAR, NAMES)
    assert later.ca == made.next_ca
    assert issuer(later.client, later.bundle) == cas(made.next_ca)[0]
    # What the old CA signed is in use until each replica has read the Secret.
    issuer(made.webhook, later.bundle)
    assert len(cas(later.bundle)) == 3


def test_secret_without_a_next_ca_gets_one_and_keeps_the_rest() -> None:
    data = renew(None, NOW, NAMES).secret_data()
    old = Identity.of_secret({**data, "bundle.crt": data["ca.crt"], "next-ca.crt": b""})
    after = renew(old, NOW, NAMES)
    assert (after.ca, after.client) == (old.ca, old.client)
    assert cas(after.bundle) == [*cas(old.ca), *cas(after.next_ca)]


@pytest.mark.parametrize(
    ("away", "silence"),
    [
        pytest.param(7 * DAY, 7 * DAY, marks=pytest.mark.long),
        (7 * DAY, 3 * YEAR),  # no HotUpgrade, or a policy that shuts the port
        (20 * DAY, 3 * YEAR),
        (300 * DAY, 3 * YEAR),
        (3 * YEAR, 3 * YEAR),
    ],
)
def test_agents_that_were_told_nothing_for_years_obey_the_operator(
    away: timedelta, silence: timedelta
) -> None:
    """Through forty years. away: between two looks at the certificates, as no operator runs.
    silence: since the agent got its bundle."""
    identity, now = renew(None, NOW, NAMES), NOW
    bundles = [(now, identity.bundle)]
    while (now := now + away) < NOW + 40 * YEAR:
        identity = renew(identity, now, NAMES)
        issuer(identity.client, next(known for when, known in bundles if now - when <= silence))
        issuer(identity.webhook, bundles[-1][1])
        assert min(identity.expiries().values()) > now
        bundles.append((now, identity.bundle))
