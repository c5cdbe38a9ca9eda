"""What a kubelet reports about a pod: its containers, readiness and resizes."""

import re
from collections.abc import Iterable, Sequence

import msgspec

UNREADY = re.compile(r"containers with unready status: \[(.+)\]")  # the kubelet's message
NOT_STARTED = ("CreateContainerError", "RunContainerError", "StartError")


class _Waiting(msgspec.Struct, frozen=True, gc=False):
    reason: str = ""
    message: str = ""


class _Running(msgspec.Struct, frozen=True, rename="camel", gc=False):
    started_at: str | None = None


class _Terminated(msgspec.Struct, frozen=True, gc=False):
    reason: str = ""
    message: str = ""


class _State(msgspec.Struct, frozen=True, gc=False):
    waiting: _Waiting | None = None
    running: _Running | None = None
    terminated: _Terminated | None = None


class ContainerStatus(msgspec.Struct, frozen=True, rename="camel", gc=False):
    name: str
    state: _State = _State()
    last_state: _State = _State()
    restart_count: int = 0
    image_id: str = msgspec.field(default="", name="imageID")

    @property
    def started_at(self) -> str:
        """RFC 3339; empty unless it runs."""
        return (self.state.running and self.state.running.started_at) or ""

    @property
    def was_oom_killed(self) -> bool:
        """Whether it last ended because the kernel killed it for its memory."""
        ended = self.state.terminated or self.last_state.terminated
        return ended is not None and ended.reason == "OOMKilled"

    @property
    def reason(self) -> str:
        """Why it does not run, such as CrashLoopBackOff; empty if it does."""
        stopped = self.state.waiting or self.state.terminated
        return stopped.reason if stopped else ""

    @property
    def runtime_error(self) -> str:
        """Why the container runtime could not start it; empty if it runs, or has run."""
        states = (self.state.waiting, self.state.terminated or self.last_state.terminated)
        failed = (each.message for each in states if each and each.reason in NOT_STARTED)
        return "" if self.state.running else next(failed, "")


class PodCondition(msgspec.Struct, frozen=True, rename="camel", gc=False):
    type: str
    status: str
    reason: str = ""
    message: str = ""
    last_transition_time: str | None = None  # null if the writer of the condition has set none

    @property
    def since(self) -> str:
        """RFC 3339; empty if it is not known."""
        return self.last_transition_time or ""


def is_node_lost(conditions: Iterable[PodCondition]) -> bool:
    """For a silent node, the controller manager changes only Ready. A kubelet gives a reason."""
    found = {(each.type, each.status, each.reason) for each in conditions}
    return found >= {("Ready", "False", ""), ("ContainersReady", "True", "")}


def unready_since(conditions: Sequence[PodCondition], ignored: set[str]) -> str:
    """RFC 3339; empty if the pod is ready, or would be without the ignored containers or with its
    node."""
    for each in () if is_node_lost(conditions) else conditions:
        if each.type == "Ready" and each.status == "False":
            named = UNREADY.fullmatch(each.message)
            return "" if named and set(named[1].split()) <= ignored else each.since
    return ""


def ready_since(conditions: Iterable[PodCondition]) -> str:
    """RFC 3339; empty if the pod is not ready."""
    ready = (each for each in conditions if (each.type, each.status) == ("Ready", "True"))
    return next((each.since for each in ready), "")


def resize_problem(conditions: Iterable[PodCondition]) -> str:
    """Why the kubelet does not resize a container now; empty if it does, or has to resize none.
    Deferred may end, Infeasible does not."""
    pending = (each for each in conditions if each.type == "PodResizePending")
    return next((f"{each.reason}: {each.message}" for each in pending if each.status == "True"), "")


def resize_error(conditions: Iterable[PodCondition]) -> str:
    """Why the kubelet has failed to apply a resize that it accepted. It tries again."""
    running = (each for each in conditions if each.type == "PodResizeInProgress")
    return next((each.message for each in running if each.reason == "Error"), "")
