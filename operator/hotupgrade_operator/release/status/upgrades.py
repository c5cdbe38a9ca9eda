"""Keeps status.upgrades: a record for each upgrade, from its start to its result."""

import msgspec
from msgspec.structs import replace

from hotupgrade_api.analysis_status import MetricStatus
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.plain_text import plain
from hotupgrade_api.resource_status import HistoryEntry, HotUpgradeStatus, Phase
from hotupgrade_api.revision import restart_of
from hotupgrade_api.upgrade_record import MeasuredValue, Method, Result, UpgradeRecord
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.model.causes import NO_CAUSE, CauseId, Why
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.delivery import Cause
from hotupgrade_operator.release.model.resolution import PullingForRollout
from hotupgrade_operator.release.model.wanted import Release, Wanted
from hotupgrade_operator.release.rollout.decision import Goal
from hotupgrade_operator.release.rollout.outcome.settle import Outcome
from hotupgrade_operator.release.status import upgrade_facts as facts
from hotupgrade_operator.release.status.upgrade_records import running

MAX_BYTES = 64 << 10
MAX_MESSAGE_CHARACTERS = 1000
NO_RECORD = UpgradeRecord(number=0)

Records = list[UpgradeRecord]


def with_upgrades(outcome: Outcome, after: HotUpgradeStatus) -> HotUpgradeStatus:
    wanted, plan = outcome.wanted, outcome.plan
    records = _with_image(wanted, after)
    # The records begin with the stable version, so there are none until that is known.
    if not (records and (running(records) or records[0].number == 1)):
        if (first := facts.stable_version(wanted, after)) is None:
            return after
        records = [first, *records]
    change = _Change(outcome, after)
    if (rejected := facts.new_rejection(wanted.seen.status, after)) is not None:
        records = change.reject(records, rejected)
    if (new := facts.wanted_version(wanted, plan, after)) is not None:
        records = change.advance(change.go_to(records, new), new)
    records = change.note_replacement(records)
    if len(records) > len(after.upgrades):
        records = _shortened(records, wanted)
    return replace(after, upgrades=records)


class _Change:
    """What one reconcile changes. Each method returns new records."""

    def __init__(self, outcome: Outcome, after: HotUpgradeStatus) -> None:
        self._outcome, self._wanted, self._plan = outcome, outcome.wanted, outcome.plan
        self._after, self._time = after, format_time(outcome.wanted.now)

    def reject(self, records: Records, why: HistoryEntry) -> Records:
        """`undo` rejects the stable version, whose record keeps its times and values."""
        version = replace(NO_RECORD, revision=why.revision, version=why.version, image=why.image)
        found = running(records)
        if not records[-1].result and _is_same(records[-1], version):
            found = records[-1]
        elif found is None or not _is_same(found, version):
            records = self._begin(self._supersede(records), version)
            found = records[-1]
        ended = found if found.result else self._end(found, self._after.analysis)
        ended = replace(ended, result=Result.REJECTED.value)
        return [_with_reason(ended, why.reason, why.message) if e is found else e for e in records]

    def go_to(self, records: Records, new: UpgradeRecord) -> Records:
        """Begins an upgrade, unless the pods have the version or are on their way to it."""
        is_open = not records[-1].result
        if is_open and _is_same(records[-1], new):
            return records
        records = self._supersede(records)
        stable = running(records)
        if stable is None or not _is_same(stable, new):
            return self._begin(records, new)
        # Until the hold has ended, status.started also names a version that has become stable.
        touched = self._wanted.seen.status.touched.revision
        ends_halt = touched not in ("", stable.revision) and self._plan.goal is not Goal.HALT
        if self._is_undo or ((is_open or ends_halt) and not self._outcome.is_complete):
            return self._begin(records, new)
        # The workload may get another image while the HotUpgrade has no artifact.
        other_image = new.revision == IMAGE_REVISION and not new.image
        if other_image and new.version not in ("", stable.version):
            fact = replace(new, ended_at=self._time, result=Result.STABLE.value)
            fact = replace(fact, cause=CauseId.IMAGE_NOT_FOLLOWED.value)
            return _appended(records, fact)
        return records

    def advance(self, records: Records, new: UpgradeRecord) -> Records:
        """Brings the record that is under way up to date."""
        wanted, plan, after, last = self._wanted, self._plan, self._after, records[-1]
        if last.result:
            return records
        revision, version = new.revision or last.revision, new.version or last.version
        last = replace(last, revision=revision, version=version)
        if wanted.release.holds_rollout and not last.method:
            last = self._with_obstacle(last)
        is_restart = restart_of(revision) == after.restart.number
        if is_restart and after.restart.cause and not last.message:
            last = _with_reason(last, "", f"a restart for {after.restart.cause}")
        is_undecided = new.revision and not last.method
        if is_undecided and (why := facts.why_rolled(wanted, plan, after, last)):
            last = _with_cause(_rolled(last), *why)
        if new.revision == after.update_revision != IMAGE_REVISION and not after.going_back:
            done, known = after.current_step_index, last.steps_ended_at
            last = replace(last, steps_ended_at=[*known, *[self._time] * done][:done])
        still_rolls = after.awaits_last_pod and last.method == Method.ROLLED
        if self._outcome.has_arrived and not still_rolls:
            measured = [] if after.going_back else after.analysis
            last = replace(self._end(last, measured), result=Result.STABLE.value)
        return [*records[:-1], last]

    def note_replacement(self, records: Records) -> Records:
        """The operator may also replace a pod after the rejection, to go back. And the controller
        replaces upgraded pods if a policy has refused their labels or their ReplicaSet. An open
        record gets its method at the end, because its other pods still get the version hot."""
        last = records[-1]
        if last.result == Result.REJECTED and last.method == Method.HOT:
            last = _rolled(last) if facts.deleted_pod(self._plan) else last
        elif (last.result, last.method) == (Result.STABLE, Method.HOT):
            if facts.rolls_after_hold(self._wanted) and last.image == self._wanted.app.image:
                last = _with_cause(_rolled(last), Reason.WORKLOAD_ROLLING, facts.NOT_KEPT)
            elif facts.deleted_pod(self._plan) and last.image == self._wanted.image_of_hold:
                why = facts.replaced_pod(self._wanted, self._plan, last)  # before the hold's end
                last = _with_cause(_rolled(last), Reason.POD_REPLACED, why)
        elif not last.result:
            last = self._with_replacement(last, is_over=False)
        return [*records[:-1], last]

    def _with_obstacle(self, record: UpgradeRecord) -> UpgradeRecord:
        """It is recorded before the hold ends. The method follows when the rollout has begun."""
        wanted, found = self._wanted, self._wanted.resolution
        obstacle = found.obstacle if isinstance(found, PullingForRollout) else NO_CAUSE
        if why := obstacle or Why(CauseId.LABEL_IN_USE, wanted.seen.edit.used_label):
            return _with_cause(record, Cause.REQUIRES_RESTART.value, why)
        if record.reason in (Cause.REQUIRES_RESTART.value, Reason.WORKLOAD_ROLLING):
            record = _with_cause(record, "", NO_CAUSE)
        why = facts.why_hold_ends(self._plan)
        if why and wanted.release is Release.NEW_IMAGE and not record.reason:
            return _with_cause(record, Reason.WORKLOAD_ROLLING, why)
        return record

    def _with_replacement(self, record: UpgradeRecord, *, is_over: bool) -> UpgradeRecord:
        """Until the end, an obstacle that is recorded comes first: the rolling update follows."""
        if record.method or record.reason == Reason.POD_REPLACED or (record.reason and not is_over):
            return record
        why = facts.replaced_pod(self._wanted, self._plan, record)
        return _with_cause(record, Reason.POD_REPLACED, why) if why else record

    def _end(self, record: UpgradeRecord, analysis: list[MetricStatus]) -> UpgradeRecord:
        values = [MeasuredValue(name=m.name, phase=m.phase.value, value=m.value) for m in analysis]
        record = self._with_replacement(record, is_over=True)
        is_replaced = record.reason == Reason.POD_REPLACED
        method = record.method or (Method.ROLLED if is_replaced else Method.HOT).value
        return replace(record, ended_at=self._time, method=method, metrics=values)

    @property
    def _is_undo(self) -> bool:
        request, before = self._plan.request, self._wanted.seen.status
        is_asked = request is not None and request.done in ("undo", "undo-to")
        return is_asked and self._after.stable_revision != before.stable_revision

    def _begin(self, records: Records, new: UpgradeRecord) -> Records:
        stable = running(records) or NO_RECORD
        begun = replace(
            new,
            previous=self._wanted.seen.status.stable_name if self._is_undo else stable.name,
            author=facts.author(self._wanted, self._plan, new, records[-1]),
            started_at=self._time,
        )
        return _appended(records, begun)

    def _supersede(self, records: Records) -> Records:
        """Ends the record that is under way. Its version may have become stable just before."""
        last, before = records[-1], self._wanted.seen.status
        if last.result:
            return records
        ended = self._end(last, before.analysis)
        is_new = last.revision != (running(records) or NO_RECORD).revision
        is_stable = last.revision == self._after.stable_revision != IMAGE_REVISION
        # No pod has the version before it, so a rollback of the next one returns to it.
        has_rolled = before.awaits_last_pod and before.ready_pods and before.phase == Phase.STABLE
        if has_rolled or (is_stable and is_new and before.phase != Phase.ROLLING_BACK):
            return [*records[:-1], replace(ended, result=Result.STABLE.value)]
        return [*records[:-1], replace(ended, result=Result.SUPERSEDED.value, method=last.method)]


def _with_image(wanted: Wanted, after: HotUpgradeStatus) -> Records:
    """It is no upgrade if the HotUpgrade begins to follow the image that the pods have."""
    known = running(after.upgrades)
    if not wanted.follows_workload or known is None or known.image:
        return after.upgrades
    stable = facts.stable_version(wanted, wanted.seen.status)
    if stable is None or (stable.revision, stable.version) != (known.revision, known.version):
        return after.upgrades
    return [replace(each, image=stable.image) if each is known else each for each in after.upgrades]


def _is_same(record: UpgradeRecord, version: UpgradeRecord) -> bool:
    """A followed image is the same version whether it comes hot or with new pods. Each
    restart is an upgrade of its own."""
    if not version.image:
        return record.revision == version.revision
    is_restart = restart_of(record.revision) != restart_of(version.revision)
    if not (record.revision and version.revision):  # the image is not checked yet
        is_restart = False
    elif record.result or record.method:  # a later rolling update has no restart
        is_restart = restart_of(record.revision) < restart_of(version.revision)
    return record.image == version.image and not is_restart


def _with_reason(record: UpgradeRecord, reason: str, message: str) -> UpgradeRecord:
    return replace(record, reason=str(reason), message=plain(message)[:MAX_MESSAGE_CHARACTERS])


def _rolled(record: UpgradeRecord) -> UpgradeRecord:
    return replace(record, method=Method.ROLLED.value)


def _with_cause(record: UpgradeRecord, reason: str, why: Why) -> UpgradeRecord:
    return replace(_with_reason(record, reason, why.text), cause=str(why.id))


def _appended(records: Records, new: UpgradeRecord) -> Records:
    return [*records, replace(new, number=records[-1].number + 1)]


def _shortened(records: Records, wanted: Wanted) -> Records:
    """Keeps the stable version, the last two records, and those whose messages are not sent."""
    keep = {each.number for each in (running(records) or NO_RECORD, *records[-2:])}
    keep |= {message.upgrade for message in wanted.seen.status.unsent}
    left, limit = list(records), wanted.spec.revision_history_limit
    for oldest in (each for each in records if each.number not in keep):
        if len(left) <= limit and len(msgspec.json.encode(left)) <= MAX_BYTES:
            break
        left.remove(oldest)
    return left
