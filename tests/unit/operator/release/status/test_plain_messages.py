"""Messages of a status that quote agents, servers or specs."""

from hotupgrade_api.resource_status import Condition, FailedPod, HistoryEntry, HotUpgradeStatus
from hotupgrade_operator.release.status.describe import MAX_CHARACTERS, with_plain_messages

FORGED = "exit status 1\n\x1b[2Jaudit: shop/web-0: upgrade"
SHOWN = r"exit status 1\n\x1b[2Jaudit: shop/web-0: upgrade"


def test_each_message_becomes_one_line() -> None:
    status = HotUpgradeStatus(
        conditions=[Condition(type="Ready", status="False", reason="NotReady", message=FORGED)],
        failed_pods=[FailedPod(name="web-0", reason="NotReady", message=FORGED)],
        history=[HistoryEntry(revision="a", message=FORGED)],
        request_refused=FORGED,
        accepted_spec='{"command":["a\\nb"]}',
    )
    plain = with_plain_messages(status)
    told = (plain.conditions[0].message, plain.failed_pods[0].message, plain.history[0].message)
    assert told == (SHOWN, SHOWN, SHOWN)
    assert plain.request_refused == SHOWN
    assert plain.accepted_spec == status.accepted_spec
    assert with_plain_messages(plain) == plain


def test_no_message_has_a_secret_of_a_url() -> None:
    quoted = "x" * (MAX_CHARACTERS - 20) + " 'http://me:secret@h:99999'"  # the limit is within it
    assert "me" not in with_plain_messages(HotUpgradeStatus(request_refused=quoted)).request_refused


def test_long_message_is_truncated() -> None:
    status = HotUpgradeStatus(request_refused="\n" * 10 * MAX_CHARACTERS)
    plain = with_plain_messages(status)
    assert len(plain.request_refused) == MAX_CHARACTERS
    assert with_plain_messages(plain) == plain
