"""Keeps status.upgrades: a record for each upgrade, from its start to its result. An undo, a retry
and a restart get records of their own, and leave the earlier ones as they are."""

import msgspec
from msgspec.structs import replace

from hotupgrade_api.analysis_status import MetricStatus
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.plain_text import one_line, plain
from hotupgrade_api.resource_status import HistoryEntry, HotUpgradeStatus, Phase
from hotupgrade_api.revision import program_of, restart_of
from hotupgrade_api.upgrade_record import Author, Kind, MeasuredValue, Method, Result, UpgradeRecord
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.model.causes import CauseId
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.image_source import tag_of
from hotupgrade_operator.release.model.resolution import Invalid
from hotupgrade_operator.release.model.revisions import entry, last_rejected, stable
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.rollout_state import RolloutState, failed_hand_over
from hotupgrade_operator.release.rollout.decision import AFTER_REJECTION, Goal
from hotupgrade_operator.release.rollout.outcome.settle import Outcome
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.rollout.requests import handled_verb
from hotupgrade_operator.release.status import why_rolled
from hotupgrade_operator.release.status.upgrade_records import stable_record

MAX_BYTES = 64 << 10
MAX_NAME_CHARACTERS = 253
NO_RECORD = UpgradeRecord(number=0)

Records = list[UpgradeRecord]


def with_upgrades(outcome: Outcome, after: HotUpgradeStatus) -> HotUpgradeStatus:
    wanted, plan = outcome.wanted, outcome.plan
    records = _with_image(wanted, after)
    # The records begin with the stable version, so there are none until that is known.
    if not (records and (stable_record(records) or records[0].number == 1)):
        if (first := _stable_version(wanted, after)) is None:
            return after
        records = [first, *records]
    change, rejected = _Change(outcome, after), last_rejected(after)
    if rejected and _is_new_rejection(rejected, wanted.seen.status):
        records = change.reject(records, rejected)
    if (new := _wanted_version(wanted, plan)) is not None:
        records = change.advance(change.go_to(records, new), new)
    *earlier, last = records
    if last.result in (Result.STABLE, Result.REJECTED) and last.method == Method.HOT:
        last = why_rolled.after_result(wanted, plan, last)
    elif not (last.result or last.reason):  # an obstacle comes first: its rolling update follows
        last = why_rolled.with_replacement(wanted, plan, last)
    records = [*earlier, last]
    is_longer = len(records) > len(after.upgrades)
    return replace(after, upgrades=_prune(records, wanted) if is_longer else records)


def _is_new_rejection(found: HistoryEntry, before: HotUpgradeStatus) -> bool:
    """Returns whether the revision was rolled back, aborted or undone just now."""
    was = entry(before, found.revision)
    is_known = was is not None and (was.result, was.time) == (found.result, found.time)
    return found.result == Result.REJECTED and not is_known


def _stable_version(wanted: Wanted, status: HotUpgradeStatus) -> UpgradeRecord | None:
    """Returns the first record: what the pods run without an upgrade, or None if not known yet."""
    target, workload = stable(status), wanted.seen.workload
    found = UpgradeRecord(number=1, revision=target.revision, result=Result.STABLE.value)
    if program_of(target.revision) != IMAGE_REVISION:
        return replace(found, version=target.version, image=target.image)
    if not wanted.follows_workload:
        oldest = min(wanted.pods, key=lambda pod: pod.created, default=None)
        version = status.image_version or tag_of(oldest.first_image if oldest else "")
        return replace(found, version=version, image=target.image) if workload.found else None
    if workload.hold.record is not None:
        image = workload.hold.record.good_image
    elif wanted.release.holds_rollout or workload.rolling or not wanted.pods:
        image = status.stable_images[-1].ref if status.stable_images else ""
    else:
        image = wanted.app.image
    return replace(found, version=tag_of(image), image=image) if image else None


def _wanted_version(wanted: Wanted, plan: Plan) -> UpgradeRecord | None:
    """Returns what the pods go to, or None if they go nowhere."""
    target = plan.target
    if not wanted.follows_workload:
        if plan.goal is Goal.KEEP or plan.waits_for_rollout:
            return None
        is_own = program_of(target.revision) == IMAGE_REVISION
        version = wanted.memory.image_version if is_own else target.version
        return UpgradeRecord(number=0, revision=target.revision, version=version)
    image, rejected = wanted.app.image, last_rejected(wanted.memory)
    is_rejected = plan.goal in AFTER_REJECTION and rejected is not None and rejected.image == image
    if not image or is_rejected or isinstance(wanted.resolution, Invalid):
        return None
    unchecked = UpgradeRecord(number=0, version=tag_of(image), image=image)
    if plan.goal not in (Goal.UPGRADE, Goal.WAIT):
        return unchecked
    return replace(unchecked, revision=target.revision, version=target.version or unchecked.version)


class _Change:
    """What one reconcile changes. Each method returns new records."""

    def __init__(self, outcome: Outcome, after: HotUpgradeStatus) -> None:
        self._outcome, self._wanted, self._plan = outcome, outcome.wanted, outcome.plan
        self._after, self._time = after, format_time(outcome.wanted.now)

    def reject(self, records: Records, why: HistoryEntry) -> Records:
        """`undo` also rejects a version whose upgrade has succeeded. Its record stays true."""
        version = replace(NO_RECORD, revision=why.revision, version=why.version, image=why.image)
        found = stable_record(records)
        if not records[-1].result and _is_same(records[-1], version):
            found = records[-1]
        elif why.reason == Reason.UNDONE:
            return records
        elif found is None or not _is_same(found, version):
            records = self._begin(self._supersede(records), version)
            found = records[-1]
        ended = found if found.result else self._end(found, self._after.analysis)
        ended = why_rolled.with_reason(ended, why.reason, why.message)
        ended = replace(ended, result=Result.REJECTED.value)
        return [ended if each is found else each for each in records]

    def go_to(self, records: Records, new: UpgradeRecord) -> Records:
        """Begins an upgrade, unless the pods have the version or are on their way to it."""
        is_open = not records[-1].result
        if is_open and _is_same(records[-1], new):
            return records
        records = self._supersede(records)
        known = stable_record(records)
        if known is None or not _is_same(known, new):
            return self._begin(records, new)
        # Until the hold has ended, status.started also names a version that has become stable.
        touched = self._wanted.seen.status.touched.revision
        ends_halt = touched not in ("", known.revision) and self._plan.goal is not Goal.HALT
        is_asked = self._is_undo or self._is_retry
        if is_asked or ((is_open or ends_halt) and not self._outcome.is_complete):
            return self._begin(records, new)
        # The workload may get another image while the HotUpgrade has no artifact.
        other_image = new.revision == IMAGE_REVISION and not new.image
        if other_image and new.version not in ("", known.version):
            fact = replace(new, ended_at=self._time, result=Result.STABLE.value)
            fact = replace(fact, cause=CauseId.IMAGE_NOT_FOLLOWED.value)
            return _append(records, fact)
        return records

    def advance(self, records: Records, new: UpgradeRecord) -> Records:
        """Brings the record that is under way up to date."""
        wanted, plan, after, last = self._wanted, self._plan, self._after, records[-1]
        if last.result:
            return records
        revision, version = new.revision or last.revision, new.version or last.version
        last = replace(last, revision=revision, version=version)
        if wanted.release.holds_rollout and not last.method:
            last = why_rolled.with_obstacle(wanted, plan, last)
        is_restart = restart_of(revision) == after.restart.number
        if is_restart and after.restart.cause and not last.message:
            last = why_rolled.with_reason(last, "", f"a restart for {after.restart.cause}")
        if new.revision and not last.method:
            last = why_rolled.with_rollout(wanted, plan, last)
        if new.revision == after.update_revision != IMAGE_REVISION and not after.going_back:
            done, known = after.current_step_index, last.steps_ended_at
            last = replace(last, steps_ended_at=[*known, *[self._time] * done][:done])
        if plan.goal is Goal.ROLL_BACK and revision == plan.target.revision:
            why = plain(_why_undo_fails(wanted, plan))[: why_rolled.MAX_MESSAGE_CHARACTERS]
            # The failure stays during the next try.
            last = replace(last, failure=why or last.failure)
        still_rolls = after.awaits_last_pod and last.method == Method.ROLLED
        if self._outcome.has_wanted_version and not still_rolls:
            measured = [] if after.going_back else after.analysis
            last = replace(self._end(last, measured), result=Result.STABLE.value)
        return [*records[:-1], last]

    def _end(self, record: UpgradeRecord, analysis: list[MetricStatus]) -> UpgradeRecord:
        values = [MeasuredValue(name=m.name, phase=m.phase.value, value=m.value) for m in analysis]
        record = why_rolled.with_replacement(self._wanted, self._plan, record)
        is_replaced = record.reason == Reason.POD_REPLACED
        method = record.method or (Method.ROLLED if is_replaced else Method.HOT).value
        return replace(record, ended_at=self._time, method=method, metrics=values, failure="")

    @property
    def _is_undo(self) -> bool:
        before, after = self._wanted.seen.status, self._after
        is_asked = handled_verb(before, after) in ("undo", "undo-to")
        return is_asked and after.stable_revision != before.stable_revision

    @property
    def _is_retry(self) -> bool:
        before, after = self._wanted.seen.status, self._after
        is_asked = handled_verb(before, after) == "retry"
        return is_asked and after.rejected_revision != before.rejected_revision

    def _kind(self, records: Records, new: UpgradeRecord) -> str:
        known, last = stable_record(records) or NO_RECORD, records[-1]
        if self._is_undo:
            return Kind.UNDO.value
        has_same_image = new.image == known.image != ""
        is_same_program = has_same_image or program_of(new.revision) == program_of(known.revision)
        if is_same_program and restart_of(new.revision) > restart_of(known.revision):
            return Kind.RESTART.value
        if self._is_retry or (last.result == Result.REJECTED and _is_same(last, new)):
            return Kind.RETRY.value
        # An upgrade that reverses an undo does not count as an undo, although its version was
        # stable too.
        stable = (each for each in records if each.result == Result.STABLE)
        first = next(
            (each for each in stable if _is_same(each, new) or _is_same(each, known)), None
        )
        return Kind.UNDO.value if first and _is_same(first, new) else ""

    def _begin(self, records: Records, new: UpgradeRecord) -> Records:
        known = stable_record(records) or NO_RECORD
        begun = replace(
            new,
            kind=self._kind(records, new),
            previous=self._wanted.seen.status.stable_name if self._is_undo else known.name,
            author=_author(self._wanted, self._plan, new, records[-1]),
            started_at=self._time,
        )
        return _append(records, begun)

    def _supersede(self, records: Records) -> Records:
        """Ends the record that is under way. Its version may have become stable just before."""
        last, before = records[-1], self._wanted.seen.status
        if last.result:
            return records
        ended = self._end(last, before.analysis)
        if last.failure:
            ended = why_rolled.with_reason(ended, Reason.UNDO_FAILED, last.failure)
            return [*records[:-1], replace(ended, result=Result.REJECTED.value)]
        is_new = last.revision != (stable_record(records) or NO_RECORD).revision
        is_stable = last.revision == self._after.stable_revision != IMAGE_REVISION
        # No pod has the previous version any longer, so a rollback of the next version returns to
        # this one.
        has_rolled = before.awaits_last_pod and before.ready_pods and before.phase == Phase.STABLE
        if has_rolled or (is_stable and is_new and before.phase != Phase.ROLLING_BACK):
            return [*records[:-1], replace(ended, result=Result.STABLE.value)]
        return [*records[:-1], replace(ended, result=Result.SUPERSEDED.value, method=last.method)]


def _why_undo_fails(wanted: Wanted, plan: Plan) -> str:
    """Nothing rejects the target of an undo, because it is the stable version. A failed hand-over
    says nothing about that version, and a rolling update follows it."""
    for pod in plan.rollout_states.at(RolloutState.FAILED):
        if pod.progress and not (failed_hand_over(pod) and wanted.spec.strategy.may_roll):
            return f"{pod.name}: {pod.progress.message or pod.progress.reason}"
    for pod in wanted.active_pods:
        if pod.boot_revision == plan.target.revision and pod.keeps_crashing and pod.start_problem:
            return f"{pod.name}: {pod.start_problem}"
    return f"no progress for {wanted.spec.progress_deadline_seconds} s" if plan.overdue else ""


def _with_image(wanted: Wanted, after: HotUpgradeStatus) -> Records:
    """Adds the image to the stable record if the HotUpgrade begins to follow the image that the
    pods already have. That is not an upgrade."""
    known = stable_record(after.upgrades)
    if not wanted.follows_workload or known is None or known.image:
        return after.upgrades
    first = _stable_version(wanted, wanted.seen.status)
    if first is None or (first.revision, first.version) != (known.revision, known.version):
        return after.upgrades
    return [replace(each, image=first.image) if each is known else each for each in after.upgrades]


def _author(wanted: Wanted, plan: Plan, new: UpgradeRecord, last: UpgradeRecord) -> Author:
    """Returns the author of the upgrade that begins now. `last` is the record before it."""
    found = _writer(wanted, plan, new, last)
    user, manager = (one_line(x)[:MAX_NAME_CHARACTERS] for x in (found.user, found.field_manager))
    # An edit that is older than the last one did not start this upgrade. The removal of a field
    # leaves no trace in managedFields.
    time = found.time if found.time >= last.author.time else ""
    return Author(user=user, field_manager=manager if time or not found.time else "", time=time)


def _writer(wanted: Wanted, plan: Plan, new: UpgradeRecord, last: UpgradeRecord) -> Author:
    if handled_verb(wanted.seen.status, plan.memory) in ("retry", "restart", "undo", "undo-to"):
        return wanted.seen.authors.request
    begins_restart = plan.memory.restart.number > wanted.seen.status.restart.number
    if begins_restart and not wanted.seen.workload.hold.new_settings:
        return Author()  # the operator does not read who changed a ConfigMap or Secret
    is_same = new.image == last.image if new.image else new.revision == last.revision
    is_again = is_same and last.result == Result.REJECTED
    if is_again and wanted.seen.generation != wanted.seen.status.accepted_generation:
        return wanted.seen.authors.spec  # any edit tries a rejected version again
    if not wanted.follows_workload:
        return wanted.seen.authors.artifact
    hold, written = wanted.seen.workload.hold.record, wanted.seen.workload.image_authors
    image_author = written.get(wanted.app.name, Author())
    return replace(image_author, user=hold.user if hold else "")


def _is_same(record: UpgradeRecord, version: UpgradeRecord) -> bool:
    """A followed image is the same version whether it is delivered hot or by new pods. Each restart
    is an upgrade of its own."""
    if not version.image:
        return record.revision == version.revision
    is_restart = restart_of(record.revision) != restart_of(version.revision)
    if not (record.revision and version.revision):  # the image is not checked yet
        is_restart = False
    elif record.result or record.method:  # a later rolling update has no restart
        is_restart = restart_of(record.revision) < restart_of(version.revision)
    return record.image == version.image and not is_restart


def _append(records: Records, new: UpgradeRecord) -> Records:
    return [*records, replace(new, number=records[-1].number + 1)]


def _prune(records: Records, wanted: Wanted) -> Records:
    """Keeps the stable version, the last two records, and those whose messages are not sent."""
    keep = {each.number for each in (stable_record(records) or NO_RECORD, *records[-2:])}
    keep |= {message.upgrade for message in wanted.seen.status.unsent}
    left, limit = list(records), wanted.spec.revision_history_limit
    for oldest in (each for each in records if each.number not in keep):
        if len(left) <= limit and len(msgspec.json.encode(left)) <= MAX_BYTES:
            break
        left.remove(oldest)
    return left
