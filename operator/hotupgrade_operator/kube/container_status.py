"""The fields of a container's status that the operator reads."""

import msgspec


class _Waiting(msgspec.Struct, frozen=True, gc=False):
    reason: str = ""


class _Running(msgspec.Struct, frozen=True, rename="camel", gc=False):
    started_at: str = ""


class _Terminated(msgspec.Struct, frozen=True, gc=False):
    reason: str = ""


class _State(msgspec.Struct, frozen=True, gc=False):
    waiting: _Waiting | None = None
    running: _Running | None = None
    terminated: _Terminated | None = None


class ContainerStatus(msgspec.Struct, frozen=True, rename="camel", gc=False):
    name: str
    state: _State = _State()
    restart_count: int = 0
    image_id: str = msgspec.field(default="", name="imageID")

    @property
    def started_at(self) -> str:
        """RFC 3339; empty unless it runs."""
        return self.state.running.started_at if self.state.running else ""

    @property
    def reason(self) -> str:
        """Why it does not run, such as CrashLoopBackOff; empty if it does."""
        stopped = self.state.waiting or self.state.terminated
        return stopped.reason if stopped else ""
