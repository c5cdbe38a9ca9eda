"""The promises that only the simulation can check, at the step that would break them.

tests/stories/judge.py has the others: one writer, no old version on new data, a true exit status.
"""

from collections import Counter
from enum import StrEnum

from hotupgrade_api import clock
from hotupgrade_operator.admission.injection.inject import is_injected
from hotupgrade_operator.objects.records.injection_record import record_of
from tests.e2e.ledger import NAME
from tests.simulation.kubernetes.admission import CONTROLLER, OPERATOR, WORKLOADS
from tests.simulation.kubernetes.api_server import is_ready, is_terminating, rolling_limits
from tests.stories.judge import Rule

# For so long, nobody can know that a pod is lost or wanted: three readiness probes, and a watch.
UNKNOWN_SECONDS = 20
LATE_WATCH_SECONDS = 2  # of a controller
MOST_ATTEMPTS = 30  # a story needs a few for each release; a loop begins one in each reconcile


class Exemption(StrEnum):
    """Why a step breaks no rule, although it would otherwise. README.md has the reasons."""

    RECENT_LOSS = "a pod stops just after another was lost"
    OVERLAP_NEVER = "a pod stops for overlap Never"
    TERMINATING = "a pod stops that is terminating"
    REPLICA_SET = "a ReplicaSet deletes a pod"
    SCALE_DOWN = "a StatefulSet deletes a pod for a scale-down"
    UNREADY_BY_KILL = "a controller deletes a pod that a kill has made unready"
    OUT_OF_SERVICES = "an unproven process gets weight in an unready pod"


class Rules:
    """found: the first evidence for each broken rule. exempted: the steps, by their exemption."""

    def __init__(self, world):
        self._world, self.found = world, {}
        self.exempted = Counter()
        self._losses = []  # when a serving pod was lost, or a further one was wanted
        self._sizes = []  # until when a workload had each of its earlier numbers of pods
        self._kills = {}  # by the pod's UID, when the story has last killed one of its containers
        self._ready_at = {}  # by UID, when the pod has last become ready
        self._first_labels = {}  # by UID, of pods that were created since the template has changed
        world.server.subscribers.append(self._changed)

    def report(self, rule, evidence):
        if rule not in self.found:
            self._world.note(f"FAULT: {rule}: {evidence.splitlines()[0]}")
            self.found[rule] = evidence

    def note_loss(self):
        self._losses.append(clock.monotonic())

    def note_kill(self, pod):
        self._kills[pod["metadata"]["uid"]] = clock.monotonic()

    def note_stop(self, sandbox, exemption=None):
        """A pod that serves is stopped. With an exemption, that may not be for a release."""
        if (workload := self.workload(sandbox.namespace)) is None:
            return
        others = [each for each in self.serving(sandbox.namespace) if each is not sandbox]
        wanted, spare = self._limits(workload)
        if (missing := wanted - spare - len(others)) <= 0:
            return
        is_allowed = not spare and self._is_stop_allowed(sandbox.namespace)
        unknown = sum(at > clock.monotonic() - UNKNOWN_SECONDS for at in self._losses)
        if missing <= is_allowed + unknown:
            exemption = Exemption.OVERLAP_NEVER if missing <= is_allowed else Exemption.RECENT_LOSS
        elif is_terminating(sandbox.pod):
            exemption = Exemption.TERMINATING
        if exemption:
            self.exempted[exemption] += 1
        else:
            seen = f"{sandbox.name} is stopped while {len(others)} others of {wanted} serve"
            self.report(Rule.FEW_DOWN, seen)

    def note_first_clients(self, ledger):
        """The agent gives a process weight. Anybody may reach a pod that is out of its Services."""
        if ledger.is_ready:
            return
        if is_ready(ledger.sandbox.pod):
            self.report(Rule.PROVEN, f"{ledger.answer} in {ledger.sandbox.name} is not ready")
        else:
            self.exempted[Exemption.OUT_OF_SERVICES] += 1

    def _changed(self, change, user):
        before, after = change.before, change.object
        if change.plural in WORKLOADS:
            for _ in range(self._limits(after)[0] - (self._limits(before)[0] if before else 0)):
                self.note_loss()
            if before and self._limits(before)[0] < self._limits(after)[0]:
                self._sizes.append((clock.monotonic(), self._limits(before)[0]))
            if before and before["spec"]["template"] != after["spec"]["template"]:
                self._first_labels.clear()
        elif change.plural == "pods" and change.type == "ADDED":
            if user == CONTROLLER and is_injected(after) and not record_of(after).without_spec:
                meta = after["metadata"]
                self._first_labels[meta["uid"]] = meta["labels"].get("controller-revision-hash")
        elif change.plural == "pods" and is_terminating(after) and not is_terminating(before):
            self._check_deletion(before, user)
        elif change.plural == "pods" and is_ready(after) and not is_ready(before):
            self._ready_at[after["metadata"]["uid"]] = clock.monotonic()
        elif after.get("status", {}).get("attempt", 0) > MOST_ATTEMPTS:
            self.report(Rule.RESTS, f"the upgrade has begun more than {MOST_ATTEMPTS} times")

    def _check_deletion(self, pod, user):
        """A ReplicaSet's deletions are left out: it cannot tell a rollout from a scale-down."""
        meta = pod["metadata"]
        sandbox = self._world.kubelet.workers[meta["uid"]].sandbox
        if not any(each.is_ready for each in sandbox.serving()):
            return
        ordinal = meta["labels"].get("apps.kubernetes.io/pod-index")
        workload = self.workload(sandbox.namespace)
        is_extra = workload and ordinal and int(ordinal) >= self._smallest_size(workload)
        is_rollout = user == CONTROLLER and "controller-revision-hash" in meta["labels"]
        update = (workload or {}).get("status", {}).get("updateRevision", "")
        if is_rollout and not is_extra and self._first_labels.get(meta["uid"]) == update:
            self.report(Rule.KEEPS_PODS, f"{sandbox.name} was created with the present template")
        exemption = None
        if user == CONTROLLER and (is_extra or not is_rollout):
            exemption = Exemption.SCALE_DOWN if is_extra else Exemption.REPLICA_SET
        elif user == CONTROLLER and self._is_unready_by_kill(pod):
            exemption = Exemption.UNREADY_BY_KILL
        if user in (OPERATOR, CONTROLLER):
            self.note_stop(sandbox, exemption)
        if exemption or user not in (OPERATOR, CONTROLLER):
            self.note_loss()

    def _smallest_size(self, workload):
        """A controller may act on a scale-down just after a scale-up has undone it."""
        recent = (size for at, size in self._sizes if at > clock.monotonic() - LATE_WATCH_SECONDS)
        return min((self._limits(workload)[0], *recent))

    def _is_unready_by_kill(self, pod):
        """Any container's end makes a pod unready, and so does the kubelet's restart. A controller
        deletes such a pod at once, also without hotupgrade. It may be ready again by then."""
        world, at = self._world, self._kills.get(pod["metadata"]["uid"])
        by_container = at is not None and at > clock.monotonic() - UNKNOWN_SECONDS
        by_kubelet = any(each > world.now() - UNKNOWN_SECONDS for each in world.kubelet_kills)
        ready_for = clock.monotonic() - self._ready_at.get(pod["metadata"]["uid"], 0)
        was_unready = not is_ready(pod) or ready_for < LATE_WATCH_SECONDS
        return (by_container or by_kubelet) and was_unready

    def serving(self, namespace):
        every = (worker.sandbox for worker in self._world.kubelet.workers.values())
        present = (s for s in every if s.namespace == namespace and not is_terminating(s.pod))
        return [each for each in present if any(ledger.is_ready for ledger in each.serving())]

    def workload(self, namespace):
        every = (self._world.server.get(plural, namespace, NAME) for plural in WORKLOADS)
        return next(filter(None, every), None)

    def _is_stop_allowed(self, namespace):
        """With `overlap: Never`, one pod may stop although maxUnavailable rounds down to 0."""
        found = self._world.server.get("hotupgrades", namespace, NAME)
        return bool(found) and found["spec"]["handoff"].get("overlap") == "Never"

    def _limits(self, workload):
        """Its number of pods, and how many of them may be down."""
        if workload["kind"] == "DaemonSet":
            return len(self._world.server.all("nodes")), 1
        replicas = workload["spec"]["replicas"]
        if workload["kind"] == "StatefulSet":
            return replicas, 1
        recreates = workload["spec"]["strategy"]["type"] == "Recreate"
        return replicas, replicas if recreates else rolling_limits(workload)[1]
