"""Describes what was observed during a release that has succeeded. A pipeline prints only this
text, so a version whose errors were not watched must not look like one that proved healthy."""

from collections.abc import Sequence
from itertools import takewhile

from hotupgrade_api.analysis_status import BUT, NOT_WATCHED, ErrorsPhase, ErrorsStatus
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.spec import HotUpgradeSpec, WrittenSpec
from hotupgrade_api.upgrade_record import Method, Result, UpgradeRecord

OWN_ROLLOUT = (
    "the workload has rolled out the image by itself, and the operator could not have rolled that "
    "back, or has not seen it; docs/analysis.md says which rolling updates are watched"
)
NO_READING = (
    "the release ended before an agent had reported its counts; if the workload had pods, raise "
    "spec.handoff.rollbackWindowSeconds, or look at the operator's log"
)


def lines(spec: HotUpgradeSpec | WrittenSpec, status: HotUpgradeStatus) -> list[str]:
    """Returns the lines with which the message of Ready ends. The pods' first version has none."""
    return [
        each
        for each in (_superseded_text(status.upgrades), _errors_evidence(spec, status)[0])
        if each
    ]


def warning(spec: HotUpgradeSpec, status: HotUpgradeStatus) -> str:
    """Says why the errors of the last release were not watched, unless nobody expects that."""
    text, is_warning = _errors_evidence(spec, status)
    return f"version {status.upgrades[-1].name}: {text}" if is_warning else ""


def _superseded_text(records: Sequence[UpgradeRecord]) -> str:
    """The pipeline of a superseded version prints the result of its successor."""
    has_own = bool(records) and records[-1].result == Result.STABLE
    earlier = reversed(records[:-1] if has_own else records)
    superseded = takewhile(lambda each: each.result == Result.SUPERSEDED, earlier)
    own = records[-1].name if has_own else ""
    names = ", ".join(dict.fromkeys(each.name for each in superseded if each.name != own))
    return f"a later apply has replaced {names}, whose release had not ended" if names else ""


def _errors_evidence(
    spec: HotUpgradeSpec | WrittenSpec, status: HotUpgradeStatus
) -> tuple[str, bool]:
    """Returns what was observed about the errors, and whether that text is a warning."""
    last = status.upgrades[-1] if status.upgrades else None
    if last is None or last.result != Result.STABLE or not last.started_at:
        return "", False
    errors = status.errors
    if errors.phase and _is_about(errors, last):
        return _errors_text(
            errors
        ), errors.phase is ErrorsPhase.NOT_WATCHED or BUT in errors.message
    if spec.analysis and spec.analysis.errors and not spec.analysis.errors.enabled:
        return f"{NOT_WATCHED}spec.analysis.errors.enabled is false", False
    stable = (each for each in status.upgrades[:-1] if each.result == Result.STABLE)
    if any(_version(each) == _version(last) for each in stable):
        return f"{NOT_WATCHED}the version was stable before", False
    is_own_rollout = last.image and last.method == Method.ROLLED
    return NOT_WATCHED + (OWN_ROLLOUT if is_own_rollout else NO_READING), True


def _is_about(errors: ErrorsStatus, record: UpgradeRecord) -> bool:
    """After a return to a version, status.errors may still be about its first release."""
    is_same = errors.image == record.image != "" or errors.revision == record.revision != ""
    return is_same and errors.started_at >= record.started_at


def _version(record: UpgradeRecord) -> tuple[str, str]:
    """A followed image is the same whether it was delivered hot or by new pods."""
    return record.name, record.image or record.revision


def _errors_text(errors: ErrorsStatus) -> str:
    if errors.phase is ErrorsPhase.WAIVED:
        return f"it was promoted although {errors.message}"
    failed = f"{errors.errors:,} of {errors.requests:,} requests failed"
    if errors.phase is not ErrorsPhase.WATCHED:
        return f"{failed}; {errors.message}" if errors.errors else errors.message
    before = f", and {errors.stable_errors:,} of {errors.stable_requests:,} before the release"
    _, but, caveat = errors.message.partition(BUT)
    return (failed + before if errors.errors else failed) + but + caveat
