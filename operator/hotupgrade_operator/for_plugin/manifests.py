"""What the operator and its webhook would make of a HotUpgrade and its workload."""

from collections.abc import Collection
from dataclasses import dataclass, replace

from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.json_input import decode
from hotupgrade_api.resource import ANNOTATION_INJECTED
from hotupgrade_api.resource_status import HotUpgradeStatus, PreflightFinding, PreflightLevel
from hotupgrade_api.spec import HotUpgradeSpec, WrittenSpec
from hotupgrade_operator.admission.future_pod import injection_for
from hotupgrade_operator.admission.injection.eligibility import NotInjected, port_conflict
from hotupgrade_operator.admission.injection.inject import inject
from hotupgrade_operator.for_plugin.objects import pod_of, without_nulls
from hotupgrade_operator.objects.default_probes import NO_PROBE, startup
from hotupgrade_operator.objects.hot_upgrade import check_spec_size
from hotupgrade_operator.objects.init_command import WRAPPERS
from hotupgrade_operator.objects.kube.limit_range import ranges_of
from hotupgrade_operator.objects.kube.limit_range import with_defaults as with_default_limits
from hotupgrade_operator.objects.kube.pod_template import Template
from hotupgrade_operator.objects.kube.resource import Object
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.delivery.checks import overlap_checks, predictions
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.delivery.checks.image_process import unknown_stop_signal
from hotupgrade_operator.release.delivery.checks.predictions import Prediction
from hotupgrade_operator.release.delivery.checks.table import delivery, distance_from_hot
from hotupgrade_operator.release.delivery.checks.workload_checks import owner
from hotupgrade_operator.release.model.app_command import replaced_path
from hotupgrade_operator.release.model.causes import WORDS, CauseId
from hotupgrade_operator.release.model.delivery import (
    Delivery,
    FallbackReason,
    Finding,
    Obstacle,
    Way,
)
from hotupgrade_operator.release.model.image_source import image_source
from hotupgrade_operator.release.model.image_view import NO_IMAGES
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.wanted import ImageFacts
from hotupgrade_operator.release.pods.second_process import BY_PORT, KUBERNETES
from hotupgrade_operator.release.status.preflight import template_findings
from hotupgrade_operator.release.wanted import validation
from hotupgrade_operator.release.wanted.drift import missing_launcher
from hotupgrade_operator.release.wanted.pods import why_stale_values
from hotupgrade_operator.release.wanted.spec.defaults import with_defaults
from hotupgrade_operator.release.wanted.spec.spec_in_force import SUPERSEDED, is_superseded

NO_STATUS = HotUpgradeStatus()


@dataclass(frozen=True)
class Assumptions:
    """What a plan needs to know beyond the workload's manifest. `identity_sign` and `alone` are as
    in Facts. `status` is that of an existing HotUpgrade, which has the defaults that the operator
    chose."""

    identity_sign: str = ""
    alone: str = ""
    limit_ranges: tuple[Object, ...] = ()  # of its namespace
    status: HotUpgradeStatus = NO_STATUS


NO_ASSUMPTIONS = Assumptions()


@dataclass(frozen=True)
class ReleasePlan:
    """What a release of a workload would do. `record` is what the webhook would record on each
    pod."""

    facts: Facts
    delivery: Delivery
    record: InjectionRecord
    expected: Assumptions = NO_ASSUMPTIONS

    @property
    def unprobed(self) -> list[str]:
        """The warning for an app without any probe."""
        lacks_probe = self.record.health.startswith(NO_PROBE) and not self.facts.spec.health.kind
        return [self.record.health] if lacks_probe else []


def plan_release(
    written: WrittenSpec,
    workload: Workload,
    *,
    whole_images: bool,
    expected: Assumptions = NO_ASSUMPTIONS,
) -> ReleasePlan:
    """`whole_images` says whether the chart has images.whole. Raises NotInjected and ValueError."""
    spec = with_defaults(written, workload, Memory.of(expected.status), whole_images=whole_images)
    facts = replace(
        Facts.of_manifest(spec, workload, can_change_images=whole_images),
        identity_sign=expected.identity_sign,
        unknown_stop_signal=unknown_stop_signal(ImageFacts(NO_IMAGES, spec, workload, ())),
    )
    found = delivery(facts)  # the webhook knows a sign, but not that the app listens nowhere
    template, ranges = workload.spec.template, expected.limit_ranges
    record = _injection_record(template, spec, not found.may_overlap, ranges)
    if record.no_twin or expected.alone:
        facts = replace(facts, no_twin=record.no_twin, no_overlap=expected.alone)
        found = delivery(facts)
    return ReleasePlan(facts, found, record, expected)


def _injection_record(
    template: Template, spec: HotUpgradeSpec, stop_first: bool, limit_ranges: tuple[Object, ...]
) -> InjectionRecord:
    """What the webhook would record on a pod. Raises NotInjected and ValueError."""
    pod, ranges = pod_of(template), ranges_of(without_nulls([*limit_ranges]))
    if ranges:
        pod["spec"] = with_default_limits(pod["spec"], ranges)
    what = replace(injection_for(template, spec), stop_first=stop_first, limit_ranges=ranges)
    pod = inject(pod, what)
    return decode(pod["metadata"]["annotations"][ANNOTATION_INJECTED], InjectionRecord)


def preflight_of_template(spec: HotUpgradeSpec, workload: Workload) -> list[PreflightFinding]:
    facts = Facts.of_manifest(spec, workload, can_change_images=True)
    return template_findings(facts.app, delivery(facts))


def preflight_of_causes(
    spec: HotUpgradeSpec, workload: Workload, causes: Collection[CauseId]
) -> list[PreflightFinding]:
    """Returns those findings of `preflight_of_template` that block for one of these causes."""
    facts = Facts.of_manifest(spec, workload, can_change_images=True)
    found = delivery(facts)
    obstacles = tuple(each for each in found.obstacles if each.finding.id in causes)
    findings = template_findings(facts.app, replace(found, obstacles=obstacles))
    return [each for each in findings if each.level == PreflightLevel.BLOCK]
