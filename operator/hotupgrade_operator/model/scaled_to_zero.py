"""Workloads without replicas.

Their next pods start with the new revision. With steps or an analysis they start with the stable
one, because both need pods of the stable revision to compare with.
"""

from hotupgrade_operator.model.wanted import Wanted


def is_scaled_to_zero(wanted: Wanted) -> bool:
    return wanted.seen.workload.replicas == 0 and not wanted.pods


def boots_new_revision(wanted: Wanted) -> bool:
    return (
        is_scaled_to_zero(wanted)
        and not wanted.spec.strategy.steps
        and wanted.spec.analysis is None
    )
