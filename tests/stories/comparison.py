"""Pure: what Kubernetes and clients see of a workload, and how that differs from a plain one."""

from collections.abc import Callable, Iterator, Sequence, Set
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple

from tests.stories.between import Between, Trait
from tests.stories.judge import Faults, Rule
from tests.stories.story import Scope


class Failed(StrEnum):
    """Of requests to the Service. Their number is chance."""

    NONE = "none"
    SOME = "some"
    ALL = "all"

    @classmethod
    def of(cls, successes: Sequence[bool]) -> Failed:
        return cls.NONE if all(successes) else cls.SOME if any(successes) else cls.ALL


class Exit(NamedTuple):
    """last_line: of the app, in `kubectl logs --previous`. None if the kubelet has removed that
    container: its garbage collection does so if it runs between a creation and a start."""

    code: int
    reason: str
    message: str
    last_line: str | None


@dataclass(frozen=True)
class PodView:
    """Restarts count from the last release. other_restarts: of the containers beside the app.
    ready_changed: since the last comparison. answer: the version and its variables, if it is ready
    and can be reached."""

    restarts: int = 0
    other_restarts: int = 0
    last_exit: Exit | None = None
    ready: bool = True
    ready_changed: bool = False
    is_endpoint: bool = True
    answer: str | None = None


class Scaling(NamedTuple):
    """reading and target: in percent of the requested CPU."""

    reading: int
    target: int
    wanted_pods: int


@dataclass(frozen=True)
class View:
    """pods: None for one that is gone. The incidents happen to the first."""

    pods: tuple[PodView | None, ...]
    failed: Failed = Failed.NONE
    scaling: Scaling | None = None


@dataclass(frozen=True)
class Expected:
    """The state in which a plain workload comes to rest. It only says when to compare.
    restarts: of the first pod. ready and is_reachable: of that pod; all others are both."""

    restarts: int
    ready: bool = True
    is_reachable: bool = True
    wanted_pods: int | None = None

    def is_met(self, view: View) -> bool:
        pods = [pod for pod in view.pods if pod]
        if len(pods) < len(view.pods):
            return False
        ready = [self.ready, *[True] * (len(pods) - 1)]
        serving = [self.ready and self.is_reachable, *ready[1:]]
        of_endpoints = [serves for serves, is_ready in zip(serving, ready, strict=True) if is_ready]
        return (
            pods[0].restarts == self.restarts
            and [pod.ready for pod in pods] == [pod.is_endpoint for pod in pods] == ready
            and [pod.answer is not None for pod in pods] == serving
            and view.failed is Failed.of(of_endpoints or [False])
            and (view.scaling and view.scaling.wanted_pods) == self.wanted_pods
        )


OF_A_POD: dict[Rule, Callable[[PodView], object]] = {
    Rule.SAME_RESTARTS: lambda pod: {"app": pod.restarts, "others": pod.other_restarts},
    Rule.SAME_READINESS: lambda pod: {"ready": pod.ready, "changed": pod.ready_changed},
    Rule.SAME_ENDPOINTS: lambda pod: {"listed as ready": pod.is_endpoint},
    Rule.SAME_ANSWERS: lambda pod: pod.answer,
}


def differences(enabled: View, plain: View, later: Set[Rule] = frozenset()) -> Faults:
    """With the first evidence of each. later: these rules are left to the next comparison."""
    found = [(rule, seen) for rule, seen in _differences(enabled, plain) if rule not in later]
    return dict(reversed(found))


def hidden_during_a_start(story: Between) -> frozenset[Rule]:
    """With scope Image and no probe that restarts the app, a postStart hook keeps a restarted pod
    unready until its readiness probe has had the time to fail. The kubelet reports no restart
    meanwhile: docs/pods.md."""
    is_paced = Trait.LIVENESS in story.traits or Trait.STARTUP in story.traits
    hook_waits = story.shape.scope is Scope.IMAGE and Trait.PATIENT in story.traits and not is_paced
    return frozenset({Rule.SAME_RESTARTS, Rule.SAME_EXIT} if hook_waits else ())


def _differences(enabled: View, plain: View) -> Iterator[tuple[Rule, str]]:
    for place, (pod, other) in enumerate(zip(enabled.pods, plain.pods, strict=True)):
        if pod is None or other is None:
            if pod != other:
                yield Rule.SAME_PODS, _both(f"pod {place} exists", bool(pod), bool(other))
            continue
        for rule, part in OF_A_POD.items():
            if part(pod) != part(other):
                yield rule, _both(f"pod {place}", part(pod), part(other))
        if not _is_same_exit(pod.last_exit, other.last_exit):
            yield Rule.SAME_EXIT, _both(f"pod {place}", pod.last_exit, other.last_exit)
    if enabled.failed is not plain.failed:
        yield Rule.SAME_REQUESTS, _both("failed", enabled.failed, plain.failed)
    if not _is_same_scaling(enabled.scaling, plain.scaling):
        yield Rule.SAME_SCALING, _both("autoscaler", enabled.scaling, plain.scaling)


def _is_same_exit(enabled: Exit | None, plain: Exit | None) -> bool:
    if enabled and plain and None in (enabled.last_line, plain.last_line):
        return enabled._replace(last_line=None) == plain._replace(last_line=None)
    return enabled == plain


def _is_same_scaling(enabled: Scaling | None, plain: Scaling | None) -> bool:
    """The added containers may change the reading by a tenth. It counts in relation to the target,
    which a person may have adjusted."""
    if enabled is None or plain is None:
        return enabled == plain
    own, right = enabled.reading * plain.target, plain.reading * enabled.target
    is_near = abs(own - right) * 10 <= right
    return is_near and enabled.wanted_pods == plain.wanted_pods


def _both(what: str, enabled: object, plain: object) -> str:
    return f"{what}: {enabled}; plain: {plain}"
