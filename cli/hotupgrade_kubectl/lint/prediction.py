"""Pure: adds the causes of a rolling update that manifests show, but the operator's table does not.

The operator's predictions.py has those that a pod template shows alone. The others need the objects
around it. Each gets the ID that the status would show.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

import msgspec

from hotupgrade_api.artifact import OciScope
from hotupgrade_api.network_policy import NetworkPolicyMode
from hotupgrade_api.pod_layout import AGENT_PORT, METRICS_PORT
from hotupgrade_api.resource import GROUP, KIND, LABEL_NAME
from hotupgrade_api.resource_status import DeliveryWay, HotUpgradeStatus, Phase
from hotupgrade_api.spec import WrittenSpec
from hotupgrade_kubectl.lint import expectation, network
from hotupgrade_kubectl.lint.document import Document, Index
from hotupgrade_operator.for_plugin import features, manifests, objects
from hotupgrade_operator.for_plugin.features import problem_of_spec
from hotupgrade_operator.for_plugin.manifests import (
    Assumptions,
    CauseId,
    Obstacle,
    Prediction,
    ReleasePlan,
    predictions,
)
from hotupgrade_operator.for_plugin.objects import Template, Workload, label_selections

NO_ARTIFACT = "is not set, so no image is followed, and each new one gets a rolling update"
FOLLOW = "set it to {source: {oci: {}}}"
HOT_WAYS = (DeliveryWay.SIDE_BY_SIDE, DeliveryWay.STOP_FIRST)


@dataclass(frozen=True)
class _Case:
    document: Document
    plan: ReleasePlan
    index: Index
    is_enabled: bool

    @property
    def template(self) -> Template:
        return self.plan.facts.workload.spec.template


class _Generation(msgspec.Struct, frozen=True):
    generation: int = -1


class _HotUpgradeWithStatus(msgspec.Struct, frozen=True):
    metadata: _Generation
    status: HotUpgradeStatus


def predict_release(
    document: Document, workload: Workload, spec: WrittenSpec, index: Index, *, is_enabled: bool
) -> ReleasePlan:
    """Plans a release with the predicted obstacles. If the operator has reported a status, that
    status replaces the guesses about running pods. Raises NotInjected and ValueError."""
    template, namespace = workload.spec.template, document.namespace
    status = _status(template, namespace, index) if is_enabled else None
    ranges = tuple(each.value for each in index.near("", "LimitRange", namespace))
    if status is None:
        sign = expectation.identity_sign(template, workload.app(spec.container), namespace, index)
        is_worker = expectation.listens_nowhere(template, spec, namespace, index)
        expected = Assumptions(sign, expectation.NO_PORT * is_worker, ranges)
    else:
        is_alone = status.delivery.cause == CauseId.LOCK_OR_WORKER
        expected = Assumptions(status.identity_sign, status.delivery.message * is_alone, ranges)
    if is_enabled:
        expected = replace(expected, status=stored_status(workload, namespace, index))
    plan = manifests.plan_release(spec, workload, whole_images=True, expected=expected)
    checks = HOT_UPGRADE_CHECKS * is_enabled + POD_CHECKS * (status is None)
    checks += (_next_image,) * objects.follows_workload(spec.artifact)
    case = _Case(document, plan, index, is_enabled)
    found = [each for check in checks for each in check(case)]
    is_explained = plan.delivery.obstacles or not all(each.warning for each in found)
    if status and status.delivery.way not in HOT_WAYS and not is_explained:
        found += [Prediction("", status.delivery.message, id=status.delivery.cause)]
    return _with_predictions(plan, found)


def stored_status(workload: Workload, namespace: str, index: Index) -> HotUpgradeStatus:
    """Returns the status of the workload's HotUpgrade, which is empty for a manifest."""
    found = _find_hot_upgrade(workload.spec.template, namespace, index)
    return found.status if found else manifests.NO_STATUS


def _find_hot_upgrade(
    template: Template, namespace: str, index: Index
) -> _HotUpgradeWithStatus | None:
    document = index.find(GROUP, KIND, namespace, template.metadata.labels.get(LABEL_NAME, ""))
    return document.read(_HotUpgradeWithStatus) if document else None


def _status(template: Template, namespace: str, index: Index) -> HotUpgradeStatus | None:
    """Returns the HotUpgrade's status if it is current and says how the next release would be
    delivered, or else None."""
    found = _find_hot_upgrade(template, namespace, index)
    if found is None or found.status.observed_generation != found.metadata.generation:
        return None
    status = found.status
    is_at_rest = status.phase == Phase.STABLE and not status.awaits_last_pod
    is_known = status.delivery.way in HOT_WAYS or (is_at_rest and status.delivery.cause)
    return status if is_known else None


def _with_predictions(plan: ReleasePlan, found: list[Prediction]) -> ReleasePlan:
    """Adds the predicted obstacles and warnings after those of the operator's table."""
    every = [Obstacle(manifests.FallbackReason.REQUIRES_RESTART, each) for each in found]
    before = plan.delivery
    obstacles = before.obstacles + tuple(each for each in every if not each.finding.warning)
    warnings = before.warnings + tuple(each for each in every if each.finding.warning)
    otherwise = manifests.Way.ROLLING if plan.facts.spec.strategy.may_roll else None
    way = otherwise if obstacles else before.way
    return replace(plan, delivery=replace(before, way=way, obstacles=obstacles, warnings=warnings))


def _not_followed(case: _Case) -> Iterator[Prediction]:
    spec = case.plan.facts.spec
    if spec.artifact is None:
        words = "its HotUpgrade has no artifact"
        yield Prediction(
            "spec.artifact", NO_ARTIFACT, FOLLOW, False, CauseId.IMAGE_NOT_FOLLOWED, words
        )
    elif why := problem_of_spec(spec):
        yield Prediction("", why, id=CauseId.IMAGE_NOT_FOLLOWED, words="its HotUpgrade is invalid")


def _no_label(case: _Case) -> Iterator[Prediction]:
    if LABEL_NAME not in case.template.metadata.labels and not case.plan.delivery.obstacles:
        field, remedy = "spec.template.metadata.labels", "set it to the HotUpgrade's name"
        why, words = f"lacks {LABEL_NAME}", f"its pods lack the label {LABEL_NAME}"
        yield Prediction(field, why, remedy, id=CauseId.NO_LAUNCHER, words=words)


def _blocked_agent(case: _Case) -> Iterator[Prediction]:
    where, labels = case.document.namespace, case.template.metadata.labels
    policies = expectation.policies(where, case.index)
    names = (
        network.blocking_policy_names(policies, where, labels, case.document.name)
        if policies
        else []
    )
    if names and case.plan.facts.spec.network_policy.mode is NetworkPolicyMode.VERIFY:
        remedy = "`enable` opens it, if you may create NetworkPolicies"
        remedy = "set spec.networkPolicy.mode to Manage" if case.is_enabled else remedy
        why = network.describe(names)
        yield Prediction("", why, remedy, not case.is_enabled, CauseId.NETWORK_POLICY)


def _unprepared_stop(case: _Case) -> Iterator[Prediction]:
    """As `unable_pod` of the table. The webhook cannot know that an app listens nowhere."""
    plan, app = case.plan, case.plan.facts.app
    probes = {app.readiness_probe, app.liveness_probe, app.startup_probe}
    needs_more = plan.delivery.scope is OciScope.IMAGE or probes != {objects.pod_template.Probe()}
    if plan.delivery.stops_first and needs_more and not plan.record.stop_first:
        why = f"its pods are not created to stop first ({plan.delivery.reasons[0].finding.fact})"
        remedy = "set spec.handoff.overlap to Never, and name no host in a probe"
        yield Prediction("", why, remedy, id=CauseId.POD_CANNOT_STOP)


def _shared_account(case: _Case) -> Iterator[Prediction]:
    facts, namespace = case.plan.facts, case.document.namespace
    if case.plan.delivery.may_overlap and facts.spec.handoff.checks_overlap:
        binding = expectation.api_binding(case.template, facts.app, namespace, case.index)
        if binding:
            why = f"if the app uses {binding} to call {manifests.KUBERNETES}, it must stop first"
            yield Prediction("", why, warning=True, id=CauseId.ONE_IDENTITY)


def _template_causes(case: _Case) -> Iterator[Prediction]:
    pod, name = objects.pod_of(case.template)["spec"], case.template.spec.runtime_class_name
    if why := manifests.port_conflict(pod, {AGENT_PORT, METRICS_PORT}):
        yield Prediction("", why, id=CauseId.NO_LAUNCHER, words="it uses a port of the agent")
    known = case.index.find("node.k8s.io", "RuntimeClass", "", name)
    yield from predictions.predict_for_pods(
        case.plan.facts, str(known.value.get("handler")) if known else ""
    )
    # The chart's defaults are assumed.
    yield from predictions.predict_without_inspection(case.plan.facts)


def _autoscalers(case: _Case) -> Iterator[Prediction]:
    plan, namespace = case.plan, case.document.namespace
    if found := expectation.autoscalers(plan.facts.spec.workload_ref, namespace, case.index):
        ranges, stops = [*plan.expected.limit_ranges], not plan.delivery.may_overlap
        template = objects.pod_of(case.template)
        pod = features.FuturePod(template, None, objects.without_nulls(ranges), stops)
        for each in features.obstacles_of_autoscalers(found, plan.facts.spec, pod):
            is_misread = each.id == CauseId.INJECTION_SUSPENDED
            words = "an autoscaler would misread its pods" * is_misread
            yield Prediction(each.field, each.message, each.remedy, id=each.id, words=words)


def _next_image(case: _Case) -> Iterator[Prediction]:
    yield from predictions.predict_for_next_image(case.plan.facts)
    document, labels = case.document, case.template.metadata.labels
    with_version = predictions.labels_with_version(case.plan.facts)
    own = document.read(label_selections.SelectingWorkload) if with_version else None
    if own is None:
        return
    pod = document.value["spec"]["template"]["spec"]
    read = label_selections.downward_labels(with_version, pod)
    for key, found in with_version.items():
        others = expectation.selections_with_label(key, document.namespace, case.index)
        selections = (*own.selections(document.kind, is_own=True), *others)
        if user := next((each.by for each in selections if each.used_keys([key], [labels])), ""):
            text, remedy = f"{found.message}, and {user} selects on it", "remove the label there"
            yield Prediction(found.field, text, remedy, id=CauseId.LABEL_IN_USE)
        elif key in read:
            text = f"{found.message}, and a container reads it"
            words = "a container reads the version label"
            yield Prediction(found.field, text, id=CauseId.TEMPLATE_CHANGED, words=words)
        elif key not in objects.HARMLESS_LABELS:
            yield replace(found, warning=case.is_enabled)  # its chart may list the label


Check = Callable[[_Case], Iterator[Prediction]]
HOT_UPGRADE_CHECKS: tuple[Check, ...] = (_not_followed, _no_label)
POD_CHECKS: tuple[Check, ...] = (
    _template_causes,
    _autoscalers,
    _blocked_agent,
    _unprepared_stop,
    _shared_account,
)
