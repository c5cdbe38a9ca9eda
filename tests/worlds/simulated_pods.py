"""The pods of a simulated cluster, and how they stop responding."""

from dataclasses import dataclass, replace
from datetime import datetime

import msgspec

from hotupgrade_api.launcher_status import LauncherStatus, Mode
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.revision import program_of
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from tests.worlds.examples import NOW, is_bad


@dataclass
class SimulatedPods:
    seen: Observation
    now: datetime = NOW

    def find(self, name: str) -> PodObservation:
        return next(p for p in self.seen.pods if p.name == name)

    def put(self, changed: PodObservation) -> None:
        pods = tuple(changed if p.name == changed.name else p for p in self.seen.pods)
        self.seen = replace(self.seen, pods=pods)

    def change(self, of: PodObservation, **changes: object) -> None:
        """Changes what the pod's agent reports."""
        current = self.find(of.name)
        assert current.agent is not None
        self.put(
            msgspec.structs.replace(
                current, agent=msgspec.structs.replace(current.agent, **changes)
            )
        )

    def revisions(self) -> set[str]:
        return {p.agent.revision for p in self.seen.pods if p.agent}

    def programs(self) -> set[str]:
        """The revisions without their restarts."""
        return set(map(program_of, self.revisions()))

    @staticmethod
    def running(pod: PodObservation) -> bool:
        """Whether its upgrade ends without a further command."""
        state = pod.progress.state if pod.progress else None
        return state is PodState.WATCHING or (state is PodState.PROBING and pod.stop is None)

    def stop_agent(self, name: str, ready: bool = True) -> None:
        """The agent no longer responds."""
        self.put(
            msgspec.structs.replace(
                self.find(name), agent=None, agent_error="no answer", ready=ready
            )
        )

    def stop_launcher(self, name: str, ready: bool = False, crash_looping: bool = False) -> None:
        """The agent responds, but the launcher does not."""
        self.change(self.find(name), launcher=None, reason="cannot reach the launcher")
        self.put(msgspec.structs.replace(self.find(name), ready=ready, crash_looping=crash_looping))

    def restart_container(self, name: str) -> None:
        """A launcher that did not respond starts again, with the committed revision."""
        found = self.find(name)
        assert found.agent is not None
        if found.agent.launcher is None:
            launcher = LauncherStatus(sequence=1, mode=Mode.TRANSPARENT)
            self.change(found, launcher=launcher, revision=found.agent.committed_revision)
            bad = is_bad(found.agent.committed_revision)
            self.put(msgspec.structs.replace(self.find(name), ready=not bad, crash_looping=False))
