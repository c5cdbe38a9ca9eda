"""A release server that fails, and what must hold while it does."""

from collections.abc import Callable

from tests.stories.judge import Answer, Faults, Rule
from tests.stories.observations import has_started, messages, pod_uids, ready_message
from tests.stories.stage import Site, Stage
from tests.stories.story import Event

SECONDS = 90  # longer than an agent tries
ANSWERS = {Event.SOURCE_DOWN: "503", Event.SOURCE_MOVES: "404", Event.SOURCE_CHANGES: "sha256"}


class Outage:
    """causes: empty while there is none."""

    def __init__(self, stage: Stage) -> None:
        self._stage = stage
        self.causes: list[Event] = []

    def begin(self, event: Event) -> None:
        self._stage.source.fail(event)
        self.causes.append(event)

    def outlast(self, site: Site, stable: Answer | None, wait: Callable[[float], object]) -> Faults:
        """Ends it, and returns the faults of pods that have waited through its second half.

        stable: what new pods must start; None during a release. wait: waits for so many seconds,
        or until the release has ended.
        """
        wait(SECONDS / 2)
        waiting, has_file = _waiting_pods(site), stable and stable in site.answers()
        wait(SECONDS / 2)
        found: Faults = {}
        # Without a HotUpgrade, nothing reports, and nothing passes a file from pod to pod.
        if waiting & _waiting_pods(site) and site.list("hotupgrade"):
            seen = f"pods serve {list(site.answers())}; {ready_message(site)}"
            if has_file:
                found[Rule.NEEDS_NO_SOURCE] = seen
            if not any(ANSWERS[each] in messages(site) for each in self.causes):
                found[Rule.SHOWS_SOURCE] = seen
        self._stage.source.recover()
        self.causes.clear()
        return found


def _waiting_pods(site: Site) -> set[str]:
    pods = (pod for pod in site.list("pod") if not has_started(pod))
    return {pod["metadata"]["uid"] for pod in pods} & pod_uids(site)
