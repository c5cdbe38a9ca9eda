"""The pods of each version, as an analysis needs them."""

from dataclasses import replace
from datetime import datetime

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.analysis.processes import PodSample
from hotupgrade_operator.analysis.queries import Upgrade
from hotupgrade_operator.analysis.webhook import WebhookPod, WebhookVersion
from hotupgrade_operator.kube.timestamps import seconds_since
from hotupgrade_operator.model.memory_headroom import live_processes
from hotupgrade_operator.model.observation import Observation
from hotupgrade_operator.model.revisions import Target
from hotupgrade_operator.model.standing import Standing, Standings
from hotupgrade_operator.model.wanted import AssessedPod
from hotupgrade_operator.rollout.pod_counts import SERVING, weight_of

MAX_SAMPLES = 100  # of pods with the new version, and as many with the stable one


def measured(
    seen: Observation, status: HotUpgradeStatus, target: Target, standings: Standings, now: datetime
) -> Upgrade:
    new, old = [], []
    for pod, standing in sorted(standings, key=lambda each: each[0].name):
        weight = weight_of(pod) if standing is Standing.HELD else 100 if standing in SERVING else 0
        if standing in SERVING:
            new.append(WebhookPod(name=pod.name, ip=pod.ip, weight=weight))
        # Both processes of a pod may serve. Only a label of the program itself tells them apart.
        if standing in (Standing.WAITING, Standing.RUNNING) or 0 < weight < 100:
            old.append(WebhookPod(name=pod.name, ip=pod.ip, weight=100 - weight))
    return Upgrade(
        seen.namespace,
        seen.name,
        seen.uid,
        WebhookVersion(revision=target.revision, version=target.version, pods=new),
        WebhookVersion(revision=status.stable_revision, version=status.stable_version, pods=old),
        _samples(target, standings, now),
    )


def _samples(target: Target, standings: Standings, now: datetime) -> tuple[PodSample, ...]:
    """Held pods come first: only they have both processes."""
    order = sorted(standings, key=lambda each: (each[1] is not Standing.HELD, each[0].name))
    samples = [found for each in order if (found := _sample(*each, target, now))]
    upgraded = [each for each in samples if each.upgraded]
    return (*upgraded[:MAX_SAMPLES], *[each for each in samples if not each.upgraded][:MAX_SAMPLES])


def _sample(
    pod: AssessedPod, standing: Standing, target: Target, now: datetime
) -> PodSample | None:
    """None if its restarts are not known. A pod that began with the new version counts anyway:
    its launcher does not respond while it crashes."""
    launcher = pod.launcher
    born = pod.first_revision == pod.committed_revision == target.revision
    if standing is Standing.ABSENT or (launcher is None and not born):
        return None
    sample = PodSample(
        pod.uid,
        seconds_since(pod.created, now),
        pod.restarts + (launcher.restarts if launcher else 0),
        upgraded=born or standing in SERVING,
        born_upgraded=born,
    )
    if standing is not Standing.HELD or not (pod.agent and launcher and launcher.upgrade):
        return sample
    alive = {each.number: each for each in live_processes(launcher)}
    # Released launchers do not report which process it replaces.
    earlier = (number for number in alive if number < launcher.upgrade.generation)
    return replace(
        sample,
        clock=pod.agent.clock,
        weight=weight_of(pod),
        new=alive.get(launcher.upgrade.generation),
        old=alive.get(launcher.upgrade.replaces or max(earlier, default=0)),
    )
