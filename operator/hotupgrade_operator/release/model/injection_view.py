"""Keeps what a reconcile observes about the injection of new pods, for wanted/injection.py."""

from dataclasses import dataclass

from hotupgrade_operator.objects.records.inspection import InspectionPod


@dataclass(frozen=True)
class InjectionView:
    occasion: str  # see `tried_for` in the status
    refused: str  # why the API server refuses an injected pod
    is_confirmed: bool = True  # a quota's count may be behind, so a new refusal is tried again
    unknown: str = ""  # why the dry run has no result
    has_quota: bool = False  # the namespace has a ResourceQuota
    next_dry_run_seconds: float | None = None  # None: it needs no reconcile of its own
    stuck: frozenset[str] = frozenset()  # UIDs of pods whose injection has kept failing
    failed_node: str = ""  # of the first of them
    trial: InspectionPod | None = None
    no_trial: str = ""  # why that pod cannot be created
    kernel: str = ""  # of its node
