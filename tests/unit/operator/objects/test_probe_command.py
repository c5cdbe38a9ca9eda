"""What the command of a probe looks at."""

import pytest

from hotupgrade_operator.objects.probe_command import shared_state


@pytest.mark.parametrize(
    ("text", "alone", "with_volumes"),
    [
        ("pg_isready", None, None),
        ("exec pg_isready\n[ -f /scratch/done ]\n", None, None),
        ("exec 2>&1\n[ -f /scratch/done ]\n", "files", "podFiles"),
        ('if [[ -f "${KEY_FILE:-}" ]]; then\n  k=$(cat "$KEY_FILE")\nfi\nping -p$k', None, None),
        ('if [ -f "$READY_FILE" ]; then exit 0; fi; false', "files", "podFiles"),
        ("pgrep -f broker >/dev/null", "processes", "processes"),
        ("pgrep web && grep ok /scratch/state", "files", "podFiles"),
        ("ps ax | grep -q web 2>&1 || exit 1", "processes", "processes"),
        ("pgrep web && grep -q ok $FOLDER/state", "files", "podFiles"),
        ("pgrep web && /usr/bin/check", "files", "files"),
        ("test -f /tmp/a -a -f $FOLDER/b", "files", "podFiles"),
        ("/check&&pgrep web", "files", "files"),
        ("cat /tmp/ready", "files", "files"),
        ("cat /scratch-not/ready", "files", "files"),
        ("cat /tmp/../scratch/ready", "files", "podFiles"),
        ("test -f /var/run/ready", "files", "podFiles"),
        ("test -f /$FOLDER/ready", "files", "podFiles"),
        ("test -f ready", "files", "podFiles"),
        ("kill -0 $(cat /run/web.pid)", "files", "podFiles"),
        ("test -e /dev/shm/ready", "podFiles", "podFiles"),
    ],
)
def test_state_that_the_old_version_may_have_left(text, alone, with_volumes):
    words = ["/bin/sh", "-c", "-e", text]
    assert shared_state(words, ()) == alone
    assert shared_state(words, ("/scratch/", "/run")) == with_volumes
