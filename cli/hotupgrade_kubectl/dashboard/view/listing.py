"""The list of all HotUpgrades."""

from collections.abc import Callable, Sequence
from datetime import datetime

from hotupgrade_api.http_url import without_secrets
from hotupgrade_api.resource_status import DeliveryWay, Phase
from hotupgrade_kubectl.dashboard.view import words
from hotupgrade_kubectl.dashboard.view.headline import REPLACING, headline, needs_attention, phase
from hotupgrade_kubectl.dashboard.view.paging import Paging, Query, paged
from hotupgrade_kubectl.dashboard.view.words import Label, Tone, View
from hotupgrade_kubectl.objects.hot_upgrade import HotUpgrade
from hotupgrade_operator.for_plugin.statuses import ConditionType

MOST_ROWS = 48
FILTERS: dict[str, tuple[str, Callable[[HotUpgrade], bool]]] = {
    "": ("All", lambda _: True),
    "attention": ("Needs attention", needs_attention),
    "upgrading": ("Upgrading", words.is_upgrading),
}


class Share(View, frozen=True):
    """A version's share of new connections."""

    version: str
    percent: int
    tone: Tone


class Summary(View, frozen=True):
    namespace: str
    name: str
    workload: str
    phase: Label
    headline: Label
    way: Label
    shares: list[Share]
    pods: str
    step: str
    needs_attention: bool


class Filter(View, frozen=True):
    only: str
    text: str
    count: int


class Listing(View, frozen=True):
    scope: str
    filters: list[Filter]
    rows: list[Summary]
    paging: Paging


def listing(found: Sequence[HotUpgrade], namespace: str, query: Query, now: datetime) -> Listing:
    """namespace: empty for all. Those that need attention come first."""
    filters = [
        Filter(only, text, sum(map(check, found))) for only, (text, check) in FILTERS.items()
    ]
    _, is_wanted = FILTERS.get(query.only, FILTERS[""])
    wanted = [each for each in found if is_wanted(each) and query.matches(_words(each))]
    wanted.sort(
        key=lambda h: (
            not needs_attention(h),
            not words.is_upgrading(h),
            h.metadata.namespace,
            h.name,
        )
    )
    rows, paging = paged(wanted, query, MOST_ROWS)
    scope = f"namespace {namespace}" if namespace else "all namespaces"
    return Listing(scope, filters, [summary(each, now) for each in rows], paging)


def summary(found: HotUpgrade, now: datetime) -> Summary:
    status, ref, steps = found.status, found.spec.workload_ref, len(found.spec.strategy.steps)
    at_step = words.is_upgrading(found) and status.current_step_index < steps
    return Summary(
        namespace=found.metadata.namespace,
        name=found.name,
        workload=f"{ref.kind} {ref.name}",
        phase=phase(found),
        headline=headline(found, now),
        way=way(found),
        shares=_shares(found),
        pods=f"{found.ready_pods:,} of {status.pods:,} pods ready",
        step=f"Step {status.current_step_index + 1} of {steps}" if at_step else "",
        needs_attention=needs_attention(found),
    )


def _shares(found: HotUpgrade) -> list[Share]:
    status = found.status
    if not status.pods or found.is_halted:  # its weights count a pod without a process as stable
        return []
    if found.stale and not found.ready_pods:
        return []
    if words.is_upgrading(found):
        other = Share(words.arriving(found), status.weights.update, Tone.NEW)
    elif status.phase == Phase.ROLLING_BACK:
        other = Share(found.name_of(status.rejected_revision, ""), status.weights.update, Tone.BAD)
    elif words.condition(found, ConditionType.READY).reason in REPLACING:
        return []  # the status does not tell the pods of two images apart
    else:
        return [Share(found.stable, 100, Tone.GOOD)]
    return [Share(found.stable, status.weights.stable, Tone.GOOD), other]


def _words(found: HotUpgrade) -> str:
    names = (found.spec.workload_ref.name, phase(found).text, found.stable, words.arriving(found))
    return " ".join((f"{found.metadata.namespace}/{found.name}", *names))


def way(found: HotUpgrade) -> Label:
    """Whether the present upgrade, or the next one, is hot or replaces pods, and why."""
    why = f"because {without_secrets(found.status.delivery.message)}"
    match found.status.delivery.way:
        case DeliveryWay.SIDE_BY_SIDE if words.is_upgrading(found):
            return Label("Hot", Tone.GOOD, "the pods keep running")
        case DeliveryWay.SIDE_BY_SIDE:
            return Label("Hot", Tone.GOOD, "the pods are ready for a hot upgrade")
        case DeliveryWay.STOP_FIRST:
            return Label(
                "Hot", Tone.GOOD, "in each pod, the old process stops first, and clients wait"
            )
        case DeliveryWay.ROLLING:
            return Label("Replaces pods", Tone.WAITS, why)
        case DeliveryWay.BLOCKED:
            return Label("Cannot go hot", Tone.BAD, why)
    return Label("Not known", Tone.PLAIN, "because no agent has answered yet")
