"""An event loop whose time passes only while everything waits, and programs that can be killed."""

import asyncio
import contextvars
import selectors

EPOCH = 1_800_000_000.0  # the Unix time at the loop's time 0
MOST_TURNS = 50_000  # of the loop, in one simulated second
SHORTEST_WAIT = 1e-6  # a shorter one would be lost when it is added to a Unix time
RUNNING = contextvars.ContextVar("program", default=None)


class BusyLoop(Exception):
    """Something runs without end, and never waits."""


class Clock(selectors.SelectSelector):
    """Advances the time in place of waiting. It is also a hotupgrade_api.clock.Clock."""

    now = 1000.0
    _second, _turns = 0, 0

    def select(self, timeout=None):
        self.now += timeout
        self._turns += 1
        if self._turns == MOST_TURNS:
            if self._second == int(self.now):
                raise BusyLoop(f"{MOST_TURNS} turns of the event loop have taken no time")
            self._second, self._turns = int(self.now), 0
        return []

    def monotonic(self):
        return self.now

    def time(self):
        return EPOCH + self.now


class SimulatedLoop(asyncio.SelectorEventLoop):
    """servers: by host and port, a function that takes a protocol and returns its transport.
    errors: what a callback or a program's first task has raised."""

    def __init__(self):
        self.clock = Clock()
        super().__init__(self.clock)
        self.servers, self.errors, self._peers = {}, [], {}
        self.set_task_factory(_create_task)
        self.set_exception_handler(_note_error)

    def time(self):
        return self.clock.now

    def call_later(self, delay, callback, *args, context=None):
        """A real clock moves during any wait, also one for what rounding has left of a time."""
        delay = max(delay, SHORTEST_WAIT) if delay > 0 else delay
        return super().call_later(delay, callback, *args, context=context)

    def run_in_executor(self, executor, function, *args):
        done = self.create_future()
        try:
            done.set_result(function(*args))
        except Exception as error:  # noqa: BLE001  (the caller gets it)
            done.set_exception(error)
        return done

    async def sock_connect(self, sock, address):
        """The socket stays unconnected, so nothing leaves this process."""
        self._peers[sock] = await self._reach(address)

    async def create_connection(self, protocol_factory, host=None, port=None, *, sock=None, **_):
        if sock:
            sock.close()
        server = self._peers.pop(sock) if sock else await self._reach((host, port))
        protocol = protocol_factory()
        return server(protocol), protocol

    async def _reach(self, address):
        await asyncio.sleep(0.002)
        if address not in self.servers:
            raise ConnectionRefusedError(f"Connect call failed {address}")
        return self.servers[address]


class Program:
    """The tasks of one process, with all tasks that they create."""

    def __init__(self, name):
        self.name, self.is_dead = name, False
        self.tasks = {}  # a set would end them in an order that differs between runs

    def start(self, work):
        """An error of this task is a fault of the story."""
        task = self.call(work)
        task.add_done_callback(_note_failure)
        return task

    def call(self, work):
        """For another program, which waits for the result."""
        context = contextvars.copy_context()
        context.run(RUNNING.set, self)
        return asyncio.get_running_loop().create_task(work, context=context)

    def kill(self):
        self.is_dead = True
        for task in list(self.tasks):
            task.cancel()


def later(seconds, function, *args):
    return asyncio.get_running_loop().call_later(seconds, function, *args)


def _create_task(loop, work, context=None):
    task = asyncio.Task(work, loop=loop, context=context)
    program = RUNNING.get() if context is None else context.get(RUNNING)
    if program is not None:
        program.tasks[task] = None
        task.add_done_callback(program.tasks.pop)
        if program.is_dead:  # one of its timers has fired
            task.cancel()
    return task


def _note_failure(task):
    if not task.cancelled() and task.exception():
        task.get_loop().errors.append(task.exception())


def _note_error(loop, context):
    # The garbage collector reports a task whose result nobody has read, at any time.
    if "handle" in context and "exception" in context:
        loop.errors.append(context["exception"])
