"""What a lost status knew, as far as other objects tell.

A restore drops the status, and so does deleting the HotUpgrade and creating it again.
"""

from msgspec.structs import replace

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.model.observation import Observation
from hotupgrade_operator.model.revisions import entry


def with_started(seen: Observation) -> HotUpgradeStatus:
    """Takes the version that may have changed data from the hold. A status that knows this version
    is newer than the hold: a user may just have allowed the pods to go back."""
    status, started = seen.status, seen.workload.hold.started
    if not started.revision or status.started.revision or entry(status, started.revision):
        return status
    return replace(status, started=started)
