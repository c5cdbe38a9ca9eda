"""Plays one release with the real driver in a model pod, in simulated time."""

import asyncio

from msgspec.structs import replace

from hotupgrade_agent.driver.driver import Driver
from hotupgrade_agent.driver.pod_upgrade import PodUpgrade
from hotupgrade_agent.launcher.pair_client import BothLaunchers, UpgradeLauncher
from hotupgrade_agent.probe.health_checker import HealthChecker
from hotupgrade_agent.sandbox_guard import must_be_replaced
from hotupgrade_api import clock
from hotupgrade_api.agent_messages import HealthDefault, UpgradeCommand
from hotupgrade_api.clock import unix_seconds as now
from hotupgrade_api.handoff import Handoff
from hotupgrade_api.health import Exec, Health, Startup
from hotupgrade_api.init_run import InitRun, InitRuns, container_name
from hotupgrade_api.pod_state import FINAL, PodState
from hotupgrade_api.stop_first import Permit, StopFirst
from hotupgrade_api.twin import ContainerVersion, Role
from tests.simulation.loop import SimulatedLoop, later
from tests.simulation.pod.launcher import gap_file
from tests.unit.agent.paired_launchers import WHOLE
from tests.unit.agent.stepped_pod import NEW, OLD, Pod, Socket

KILLS = ("kill agent", "kill container", "kill both", "lose sandbox")
COMMANDS = ("rollback", "promote", "weight", "permit", "undo", "again")
MIGRATION = InitRun(name="migrate", changes_data=True)
MOST_ROUNDS = 2000  # of the operator, two in a second
HALT_SECONDS = 15  # for so long, a history follows a version that fails and stays


def play(release, root, plan):
    """plan: one of KILLS or COMMANDS, by the number of the step at which it happens."""
    history = History(release, plan)
    with asyncio.Runner(loop_factory=SimulatedLoop) as runner:
        violations = runner.run(history.run(root))
    assert not violations, "\n".join([f"{violations[0]}: {release} with {plan}", *history.lines])
    return history


class History:
    def __init__(self, release, plan):
        self.release, self.plan = release, plan
        self.steps, self.lines, self.tasks = set(), [], []
        self.accepted = []  # without a plan: each step with each command that has an effect there
        self.upgrade = None
        self.attempts, self.disturbed_at = 0, 0.0

    async def run(self, root):
        """Returns the violated invariants."""
        clock.CURRENT.set(asyncio.get_running_loop().clock)
        pod = self.pod = Pod(self.release, root, self.step)
        self.start_agent()
        await asyncio.sleep(1)
        for _ in range(MOST_ROUNDS):
            self.spawn(self.reconcile())
            await asyncio.sleep(0.5)
            if pod.violations or not (unfinished := self.unfinished()):
                break
        else:
            pod.violations.append(f"it does not end: {unfinished}")
        self.plan = {}
        errors = [task.exception() for task in self.tasks if task.done() and not task.cancelled()]
        return [*filter(None, errors), *asyncio.get_running_loop().errors, *pod.violations]

    def unfinished(self):
        """Why the history has not ended; empty if it has."""
        pod, journal = self.pod, self.upgrade and self.upgrade.journal
        if not journal or journal.reported.state not in FINAL or now() < self.disturbed_at + 2:
            return "the upgrade has no result"
        result, current = journal.reported, pod.store.current()
        if result.state is PodState.COMMITTED and current != result.revision:
            return f"it reports success, and {current} is committed"
        if result.state is PodState.COMMITTED and current == NEW and not pod.has_passed:
            return "it reports success, and the version has never passed a probe"
        if current == NEW and self.release.is_broken:
            return "it is halted" * (now() < result.finished_at + HALT_SECONDS)
        if current == result.revision and result.reason not in (None, "Requested"):
            return "a good version stays, and is reported as failed"
        if journal.progress.state not in FINAL or gap_file(pod.sandbox):
            return "the gap is open"
        serving = pod.app and pod.app.serving
        if not (serving and serving.weight) or pod.app.active:
            return "no process serves, or the launcher still has an upgrade"
        revision = serving.version.revision
        return "" if revision == current else f"{revision} serves, not {current}"

    def step(self, what):
        """The agent touches the store or a launcher. A repeated poll is no further step."""
        if self.upgrade is None:
            return
        own, app = self.upgrade.journal and self.upgrade.journal.progress, self.pod.app
        state = own and f"{own.id} {own.state}"
        theirs = app and app.upgrade and app.upgrade.state
        key = (what, state, own and own.awaits, theirs, self.pod.store.prepared(), self.pod.data)
        if key in self.steps:
            return
        event = self.plan.get(len(self.steps), "")
        self.lines.append(f"{len(self.steps)} {state}, launcher {theirs}: {what} {event.upper()}")
        if not self.plan:
            self.spawn(self.note_accepted(len(self.steps)))
        self.steps.add(key)
        if event:
            self.disturb(event)

    def disturb(self, event):
        self.disturbed_at = now()
        if event in COMMANDS:
            self.spawn(self.command(event))
            return
        if event == "restart at once":  # while a command is on the way
            self.pod.restart_container(0.01)
            return
        if event == "lose sandbox":
            self.pod.lose_sandbox()
            # A kubelet that ends just then skips boot's hook. Before a recovery, the agent notices.
            is_refused = must_be_replaced(self.pod.sandbox.store)
            if not (is_refused and self.upgrade.journal.failure):
                self.pod.run_init_container()
        elif event != "kill agent":
            self.pod.restart_container()
        if event != "kill container":
            self.upgrade = None
            for task in self.tasks:
                task.cancel()
            later(2.0, self.start_agent)
            raise asyncio.CancelledError

    def spawn(self, work):
        self.tasks.append(asyncio.create_task(work))

    def start_agent(self):
        pod = self.pod
        upgrade = self.upgrade = PodUpgrade(pod.store, now, Startup(liveness_delay_seconds=0))
        both = BothLaunchers(Socket(pod, Role.APP), Socket(pod, Role.TWIN))
        has_twin = self.release.way == "keeper"
        launcher = UpgradeLauncher(both, lambda: upgrade.journal) if has_twin else both.app
        driver = Driver(upgrade, launcher, pod.store, HealthChecker(launcher, HealthDefault()))
        if has_twin:
            driver.use_twin(both)
        self.spawn(driver.run())

    async def reconcile(self):
        """The operator and the kubelet do what the agent waits for."""
        if self.upgrade is None:
            return
        if (journal := self.upgrade.journal) is None:
            await self.begin(NEW)
            return
        pod, own = self.pod, journal.progress
        for back, revision in ((False, own.revision), (True, own.previous_revision)):
            if (name := container_name(own.id, MIGRATION.name, back)) in own.awaits_init:
                pod.add_copy(name, revision)
        if own.awaits and pod.image.upgrade != own.id:
            pod.set_image(ContainerVersion(revision=own.revision, upgrade=own.id))
        if own.state is PodState.STAGED:
            await self.command("permit", Permit.STOP)
        elif own.state is PodState.STOPPED:
            await self.command("permit")
        elif own.state is PodState.HOLDING:
            await self.command("promote" if own.weight else "weight")

    async def note_accepted(self, step):
        """It runs at the moment at which a command of that step would."""
        self.accepted += [(step, name) for name in COMMANDS if self.accepts(name)]

    def accepts(self, name, permit=Permit.START):
        """Whether the command has an effect in the upgrade's state."""
        if self.upgrade is None or (journal := self.upgrade.journal) is None:
            return False
        state, stop = journal.reported.state, journal.progress.stop_first
        if state in FINAL:
            return name in ("undo", "again")
        goes_on = state is not PodState.ROLLING_BACK
        return {
            "rollback": state is not PodState.COMMITTING,
            "weight": state is PodState.HOLDING,
            "promote": goes_on,
            "permit": goes_on and stop is not None and not stop.permit.includes(permit),
        }.get(name, False)

    async def command(self, name, permit=Permit.START):
        if not self.accepts(name, permit):
            return
        match name:
            case "undo" | "again":
                await self.begin(OLD if name == "undo" else NEW)
            case "rollback":
                await self.upgrade.roll_back("")
            case "weight":
                await self.upgrade.set_weight(50)
            case "promote":
                await self.upgrade.promote()
            case "permit":
                await self.upgrade.permit(permit)

    async def begin(self, revision):
        pod, release, is_new = self.pod, self.release, revision == NEW
        if pod.app is None:
            return
        self.attempts += 1
        pod.may_go_back |= not is_new
        stop = StopFirst(go_back=release.go_back and is_new)
        init = InitRuns(runs=[MIGRATION], back=[MIGRATION], in_gap=True)
        handoff = Handoff(rollback_window_seconds=3)
        if release.version == "unready":
            handoff = replace(handoff, ready_timeout_seconds=3)
        command = UpgradeCommand(
            pod_uid="p",
            hot_upgrade_uid="h",
            id=f"u{self.attempts}",
            revision=revision,
            artifact=(WHOLE if release.way == "keeper" else pod.file) if is_new else None,
            handoff=handoff,
            health=Health(exec=Exec(command=["check"])),
            hold=release.hold,
            stop_first=None if release.way == "overlap" else stop,
            init=None if release.migration == "none" else init,
        )
        await self.upgrade.begin(command, pod.app.status().revision)
