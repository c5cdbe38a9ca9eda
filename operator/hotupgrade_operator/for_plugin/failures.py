"""Words a failure as the operator's conditions do."""

from hotupgrade_operator.release.status.failure import (
    NOT_STARTED,
    Failure,
    command,
    describe,
    outage,
    with_last_line,
)
