"""A model of all that surrounds an agent: the store, the launchers, the app and its data.

The invariants about the data are checked here, each time that a program opens it.
"""

import asyncio
import fcntl
import hashlib
from dataclasses import dataclass

import msgspec
from msgspec.structs import replace

from hotupgrade_agent.launcher.client import Launcher, LauncherRefused, LauncherUnreachable
from hotupgrade_agent.store import Store
from hotupgrade_agent.upgrade.journal import Journal
from hotupgrade_api import launcher_messages as m
from hotupgrade_api.artifact import Artifact, HttpSource, Source
from hotupgrade_api.init_run import RESULTS, Consent, InitResult
from hotupgrade_api.launcher_messages import ProcessState, UpgradeState
from hotupgrade_api.launcher_status import ProbeOutcome
from hotupgrade_api.twin import ContainerVersion, Pairing, Part, Role

OLD, NEW = "image", "new"
FILE = Artifact(
    sha256=hashlib.sha256(b"").hexdigest(),
    source=Source(http=HttpSource(url="http://127.0.0.1/app")),
)
ENDED = (UpgradeState.PROMOTED, UpgradeState.ROLLED_BACK)
SLOW_SECONDS = 65  # longer than the default of readyTimeoutSeconds
HASH_SECONDS = 0.8  # a new launcher answers already, and has no process yet
LATENCY = 0.1  # seconds, to a launcher and back again


@dataclass(frozen=True)
class Release:
    """way: overlap, stop or keeper. version: good, slow, exits, unready, crashes (after it has
    served), or "exits once" or "hangs once". migration: none, good, fails or "fails once"."""

    way: str
    version: str = "good"
    migration: str = "none"
    go_back: bool = False
    hold: bool = False

    @property
    def is_broken(self):
        return self.version in ("exits", "unready", "crashes") or self.migration == "fails"

    def __str__(self):
        flags = ["goBack"] * self.go_back + ["hold"] * self.hold
        return "-".join([self.way, self.version, self.migration, *flags]).replace(" ", "_")


def now():
    return asyncio.get_running_loop().time()


def later(seconds, function, *args):
    asyncio.get_running_loop().call_later(seconds, function, *args)


class MemoryStore(Store):
    """Calls `step` before and after each write. The new version's file is staged already."""

    def __init__(self, root, step):
        super().__init__(root, 1 << 30)
        self.blob(FILE.sha256, "program").parent.mkdir(exist_ok=True)
        self.blob(FILE.sha256, "program").touch()
        self.files, self.step = {}, step

    def put(self, name, value):
        if self.files.get(name) != value:
            self.step(f"before writing {name}")
            self.files[name] = value
            self.step(f"after writing {name}")

    def journal(self):
        return msgspec.json.decode(self.files.get("journal", b"null"), type=Journal | None)

    def write_journal(self, journal):
        self.put("journal", msgspec.json.encode(journal))

    def write_gap(self, gap):
        self.put("gap", gap)

    def committed(self):
        return self.files.get("current")

    def commit(self, revision):
        self.put("current", revision)

    def revision(self, revision):
        return self.files.get(f"record {revision}")

    def write_revision(self, record):
        self.put(f"record {record.revision}", record)

    def consent(self):
        return self.files.get("consent") or Consent()

    def write_consent(self, consent):
        self.put("consent", consent)

    def remove_consent(self):
        self.put("consent", None)

    def prepared(self):
        return self.files.get("prepared")

    def write_prepared(self, program):
        self.put("prepared", program)

    def prune(self, keep, newest=0):
        """The model has too few revisions to lose one."""


class Pod:
    def __init__(self, release, root, step):
        self.release, self.step = release, step
        self.store = MemoryStore(root, step)
        self.violations, self.writers = [], set()
        self.data, self.is_migrated = OLD, False
        self.may_go_back = release.go_back
        self.image = ContainerVersion()  # in the pod's spec
        self.keep = None  # the upgrade of the twin, while it keeps the sockets
        self.copies = {}  # of the init container, by name
        self.happened, self.has_passed = set(), False  # the new version, a probe
        self.has_started = False  # a container
        self.app = AppContainer(self)

    def behaviour(self, planned, revision):
        is_over = revision == OLD or planned in self.happened
        if not is_over and planned.endswith(" once"):
            self.happened.add(planned)
        return "good" if is_over else planned.removesuffix(" once")

    def open_data(self, writer, revision):
        if self.release.way == "overlap":
            return
        if self.writers:
            self.violations.append(f"two writers: {writer} and {self.writers}")
        if (revision, self.data) == (OLD, NEW) and not self.may_go_back:
            self.violations.append(f"old version on new data: {writer}")
        self.writers.add(writer)
        self.data = revision

    def restart_container(self, seconds=0.0):
        if self.app:
            for number in list(self.app.processes):
                self.app.end(number)
            self.app.is_due = False
            self.app, self.keep = None, self.keep and replace(self.keep, state=UpgradeState.STOPPED)
            later(seconds, self._start_container) if seconds else self._start_container()

    def _start_container(self):
        self.app = AppContainer(self)

    def lose_sandbox(self):
        self.keep = None
        for copy in self.copies.values():
            copy.cancel()
        self.restart_container(1.0)

    def add_copy(self, name, revision):
        if name not in self.copies:
            self.copies[name] = asyncio.create_task(self._migrate(name, revision))

    async def _migrate(self, name, revision):
        with (self.store.root / RESULTS / name).open("wb") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            while (consent := self.store.consent()).run != name and name in consent.expected:  # noqa: ASYNC110
                await asyncio.sleep(3 * LATENCY)
            if name not in consent.expected:
                return
            self.open_data(name, revision)
            try:
                await asyncio.sleep(1.2)
            finally:
                self.writers.discard(name)
            fails = self.behaviour(self.release.migration, revision) == "fails"
            self.is_migrated |= revision == NEW and not fails
            file.write(msgspec.json.encode(InitResult(exit_code=int(fails))))

    def twin(self, command):
        if isinstance(command, m.KeepCommand):
            if self.app is None or self.app.is_idle or self.app.is_upgrading:
                raise LauncherUnreachable("cannot have the sockets kept")
            state = UpgradeState.STOPPING
            self.keep = m.UpgradeStatus(id=command.upgrade, state=state, stop_first=True)
        elif isinstance(command, m.RollbackCommand):
            self.keep = None
        pairing = Pairing(role=Role.TWIN, part=Part.KEEPING if self.keep else Part.IDLE)
        mode = m.Mode.TRANSPARENT
        return m.LauncherStatus(sequence=0, mode=mode, pairing=pairing, upgrade=self.keep)


class AppContainer:
    """One run of the app's container, with its launcher."""

    def __init__(self, pod):
        self.pod, self.processes, self.upgrade, self.count = pod, {}, None, 0
        self.image = pod.image if pod.release.way == "keeper" else None
        self.revision = self.image.revision if self.image else pod.store.current()
        self.is_idle = pod.keep is not None
        is_unprepared = pod.store.prepared() == "" or self.revision != pod.store.current()
        self.awaits_agent = is_unprepared and pod.store.files.get("gap") is not None
        self.is_due = not (self.is_idle or self.awaits_agent)
        self.has_answered = False
        later(HASH_SECONDS if pod.has_started else 0.0, self._launch_first)
        pod.has_started = True

    def _launch_first(self):
        if self.is_due:
            self.is_due = False
            self._launch(self.revision, 100)

    @property
    def is_upgrading(self):
        return self.upgrade is not None and self.upgrade.state not in ENDED

    @property
    def serving(self):
        return next((each for each in self.processes.values() if each.weight == 100), None)

    def answer(self, command):
        probed = None
        if isinstance(command, m.StartCommand):
            self._start(command)
        elif name := getattr(command, "upgrade", ""):
            if self.upgrade is None or self.upgrade.id != name:
                raise LauncherRefused(m.LauncherErrorCode.NOT_FOUND, f"no upgrade {name}")
            probed = self._change(command)
        elif isinstance(command, m.ProbeCommand) and self.serving:
            probed = self._probe(self.serving)
        part, self.has_answered = Part.IDLE if self.is_idle else Part.ALONE, True
        ended = m.ProcessGeneration(number=0, state=ProcessState.EXITED)  # stands in for the last
        return m.LauncherStatus(
            sequence=0,
            mode=m.Mode.TRANSPARENT,
            revision=self.revision,
            generations=[*self.processes.values(), *[ended] * self.awaits_agent],
            upgrade=self.upgrade,
            pairing=self.image and Pairing(role=Role.APP, part=part, container=self.image),
            probed=probed,
        )

    def _start(self, command):
        if self.upgrade and self.upgrade.id == command.upgrade:
            return
        if self.is_upgrading:
            raise LauncherUnreachable("another upgrade is under way")
        self._launch_first()  # the command waits for it
        self._check_repetition(command)
        if self.is_idle:
            self.is_idle, self.pod.keep = False, replace(self.pod.keep, state=UpgradeState.STARTING)
        self.upgrade = m.UpgradeStatus(
            id=command.upgrade,
            revision=self.image.revision if self.image else command.revision,
            state=UpgradeState.STOPPING if self.processes else UpgradeState.STOPPED,
            stop_first=command.stop_first,
            stopped_old=command.stop_first,
        )
        if command.stop_first:
            self._drain(self.processes)
        else:
            self._launch_new()

    def _check_repetition(self, command):
        """The agent cannot know of a container that started while its command was on the way."""
        is_first = self.upgrade is None and self.has_answered and self.serving
        is_prepared = self.pod.store.prepared() in (None, self.revision)
        is_same = self.revision == self.pod.store.journal().command.revision and is_prepared
        if is_first and is_same and command.upgrade.startswith("recovery"):
            self.pod.violations.append("a recovery stops the process that it is to start")

    def _change(self, command):
        state, new = self.upgrade.state, self.upgrade.generation
        listens = state in (UpgradeState.LISTENING, UpgradeState.FLIPPED)
        match command:
            case m.ResumeCommand():
                if state is UpgradeState.STOPPED:
                    self._launch_new()
            case m.ProbeCommand() if listens:
                return self._probe(self.processes[new])
            case m.WeightCommand() if listens:
                if command.weight == 100:
                    self._flip(new)
            case m.PromoteCommand() if listens:
                self._flip(new)
                self._set(state=UpgradeState.PROMOTED)
                self._drain(self.processes.keys() - {new})
            case m.RollbackCommand() if state not in ENDED:
                self._roll_back(command.reason)
            case _:
                raise LauncherRefused(m.LauncherErrorCode.CONFLICT, f"the upgrade is {state}")
        return None

    def _probe(self, process):
        fails = process.revision == NEW and self.pod.release.version == "unready"
        fails |= process.state is ProcessState.STARTING
        self.pod.has_passed |= process.revision == NEW and not fails
        return ProbeOutcome(failure="exit status 1" * fails, reached=True)

    def _set(self, **changes):
        self.upgrade = replace(self.upgrade, **changes)

    def _set_process(self, number, state, weight):
        self.processes[number] = replace(self.processes[number], state=state, weight=weight)

    def _launch_new(self):
        self._set(state=UpgradeState.STARTING, generation=self._launch(self.upgrade.revision, 0))

    def _launch(self, revision, weight):
        pod, state = self.pod, ProcessState.STARTING
        number = self.count = self.count + 1
        pod.open_data(f"process {number}", revision)
        self.processes[number] = m.ProcessGeneration(
            number=number, state=state, revision=revision, weight=weight, started_at=now()
        )
        if revision == NEW and pod.release.migration != "none" and not pod.is_migrated:
            pod.violations.append("the new version starts before its migration has passed")
        version = pod.behaviour(pod.release.version, revision)
        if version == "exits":
            later(0.01 if weight else 0.5, self._exit, number)
        elif version == "hangs":
            later(4.0, self._probe_liveness, number)
        else:
            later(SLOW_SECONDS if version == "slow" else 0.5, self._listen, number)
        if version == "crashes":
            later(3.0, self._exit, number)
        return number

    def _probe_liveness(self, number):
        gap = self.pod.store.files.get("gap")
        if number in self.processes and (gap is None or gap.start_seconds == 0):
            self.pod.restart_container(0.3)

    def _listen(self, number):
        if (process := self.processes.get(number)) and process.state is ProcessState.STARTING:
            state = ProcessState.SERVING if process.weight else ProcessState.LISTENING
            self._set_process(number, state, process.weight)
            if self.is_upgrading and self.upgrade.generation == number:
                self._set(state=UpgradeState.LISTENING)

    def _flip(self, number):
        if self.serving:
            self._set_process(self.serving.number, ProcessState.WARM, 0)
        self._set_process(number, ProcessState.SERVING, 100)
        self._set(state=UpgradeState.FLIPPED)
        self.revision, self.pod.keep = self.processes[number].revision, None

    def _roll_back(self, reason):
        self._drain(self.processes.keys() & {self.upgrade.generation})
        for each in list(self.processes.values()):
            if each.state is ProcessState.WARM:
                self._flip(each.number)
        self._set(state=UpgradeState.ROLLED_BACK, reason=reason)

    def _drain(self, numbers):
        for number in list(numbers):
            self._set_process(number, ProcessState.DRAINING, 0)
            later(0.9, self.end, number)

    def _exit(self, number):
        if (process := self.processes.get(number)) is None:
            return
        self.end(number)
        if self.is_upgrading and self.upgrade.generation == number:
            self._roll_back(m.TakenBack.EXITED)
        elif process.weight:
            self.pod.restart_container(5.0)

    def end(self, number):
        if self.processes.pop(number, None):
            self.pod.writers.discard(f"process {number}")
        if self.upgrade and self.upgrade.state is UpgradeState.STOPPING and not self.processes:
            self._set(state=UpgradeState.STOPPED)


class Socket(Launcher):
    """Anything can happen while a command or its answer is on the way."""

    def __init__(self, pod, role):
        self.pod, self.role = pod, role

    async def call(self, command, link=None):
        pod, name = self.pod, f"{type(command).__name__} to {self.role}"
        pod.step(f"before {name}")
        await asyncio.sleep(LATENCY * (4 if isinstance(command, m.WaitCommand) else 0.5))
        if self.role is Role.APP and pod.app is None:
            raise LauncherUnreachable("the container restarts")
        status = pod.app.answer(command) if self.role is Role.APP else pod.twin(command)
        pod.step(f"after {name}")
        await asyncio.sleep(LATENCY / 2)
        return status
