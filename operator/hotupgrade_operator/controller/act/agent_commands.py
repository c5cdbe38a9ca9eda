"""Builds the messages to agents that a plan's actions stand for, and their audit log lines."""

from msgspec.structs import replace

from hotupgrade_api import agent_messages
from hotupgrade_api.launcher_status import Base
from hotupgrade_api.revision import revision_of
from hotupgrade_api.sources import source_id
from hotupgrade_api.stop_first import ServicePorts
from hotupgrade_operator.release.delivery.checks.image_process import stop_signal
from hotupgrade_operator.release.delivery.hot import init_runs
from hotupgrade_operator.release.model.actions import (
    AddImageContainer,
    AddInitContainers,
    Adopt,
    AttemptCommand,
    ChangeImage,
    ChangeInitImages,
    CheckImage,
    CheckSource,
    CorrectSource,
    Enlarge,
    PodAction,
    Promote,
    PublishRevision,
    PushTrust,
    ReportPeers,
    RequestCpu,
    RestoreResources,
    RollBack,
    SetPermit,
    SetWeight,
    StartUpgrade,
)
from hotupgrade_operator.release.model.memory_headroom import mebibytes
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.room import written_limits
from hotupgrade_operator.release.rollout.pace.turns import is_only_pod, turn_seconds
from hotupgrade_operator.release.wanted.spec.app_metrics import metrics_search


def upgrade_command(action: StartUpgrade, wanted: Wanted) -> agent_messages.UpgradeCommand:
    target, early = action.target, wanted.spec.strategy.early_start
    handoff = action.pod.termination.applied_to(wanted.spec.handoff)
    known = stop_signal(wanted.image_facts, action.pod)
    signal = known or wanted.spec.handoff.stop_signal
    return agent_messages.UpgradeCommand(
        pod_uid=action.pod.uid,
        hot_upgrade_uid=wanted.seen.uid,
        revision=target.revision,
        id=action.id,
        artifact=target.artifact,
        version=target.version,
        handoff=replace(handoff, stop_signal=signal, rollback_window_seconds=wanted.window_seconds),
        stop_delay_seconds=action.pod.termination.stop_delay(wanted.spec.handoff),
        finds_stop_signal=not known,
        health=wanted.spec.health,
        hold=action.awaits_promotion,
        drains_at_flip=action.drains_at_switch,
        turn_seconds=turn_seconds(wanted, action),
        only_pod=is_only_pod(wanted),
        stop_first=action.stop_first,
        configuration=action.configuration,
        init=init_runs.init_runs_for(wanted, action.pod, target),
        metrics=metrics_search(wanted, action.pod),
        written_limits=written_limits(action.pod),
        expected_base=Base() if target.is_named else None,
        dark_probe_seconds=early.probe_period_seconds if early else None,
    )


def rollback_request(action: RollBack, seen: Observation) -> agent_messages.RollbackRequest:
    return agent_messages.RollbackRequest(**_attempt(action, seen), message=action.message)


def weight_request(action: SetWeight, seen: Observation) -> agent_messages.WeightRequest:
    count = _command_count(action)
    return agent_messages.WeightRequest(
        **_attempt(action, seen),
        weight=action.weight,
        seen=count,
        retire=action.retire,
        turn=action.turn,
        answered=action.revision in seen.answered_revisions,
    )


def permit_request(
    action: SetPermit, seen: Observation, ports: ServicePorts | None = None
) -> agent_messages.PermitRequest:
    count = _command_count(action)
    return agent_messages.PermitRequest(
        **_attempt(action, seen), permit=action.permit, seen=count, service_ports=ports
    )


def peers_request(action: ReportPeers, seen: Observation) -> agent_messages.PeersRequest:
    return agent_messages.PeersRequest(**_attempt(action, seen), serve=action.serve)


def promote_request(action: Promote, seen: Observation) -> agent_messages.PromoteRequest:
    return agent_messages.PromoteRequest(
        **_attempt(action, seen),
        seen=_command_count(action),
        prove=action.prove,
        proven_ports=list(action.proven_ports),
    )


def owner_update(action: Adopt, seen: Observation) -> agent_messages.OwnerUpdate:
    before = action.pod.agent.hot_upgrade_uid if action.pod.agent else ""
    return agent_messages.OwnerUpdate(
        pod_uid=action.pod.uid, hot_upgrade_uid=seen.uid, replaces=before
    )


def trust_update(action: PushTrust, ca_bundle: str) -> agent_messages.TrustUpdate:
    before = action.pod.agent.trust if action.pod.agent else ""
    return agent_messages.TrustUpdate(pod_uid=action.pod.uid, ca_bundle=ca_bundle, replaces=before)


def check_request(action: CheckSource) -> agent_messages.CheckRequest:
    uid = action.pod.uid
    return agent_messages.CheckRequest(pod_uid=uid, id=action.id, artifact=action.artifact)


def source_update(action: CorrectSource) -> agent_messages.SourceUpdate:
    uid, artifact = action.pod.uid, action.artifact
    return agent_messages.SourceUpdate(pod_uid=uid, source=source_id(artifact), artifact=artifact)


def audit_text(action: PodAction, seen: Observation) -> str:  # noqa: PLR0912  (one for each kind)
    match action:
        case StartUpgrade():
            return f"upgrade to revision {action.target.revision}"
        case RollBack():
            return f"roll back revision {action.revision}: {action.message}"
        case SetWeight(turn=True):
            return f"let the process before revision {action.revision} stop"
        case SetWeight():
            drain = ", and drain the old process" if action.retire else ""
            return f"{action.weight} % to revision {action.revision}{drain}"
        case SetPermit():
            return f"permit revision {action.revision} to {action.permit}"
        case ReportPeers():
            return f"report that {'another' if action.serve else 'no other'} pod serves"
        case Promote():
            return f"promote revision {action.revision}"
        case Adopt():
            return f"adopt for HotUpgrade {seen.uid}"
        case PushTrust():
            return "push the CA bundle"
        case CheckSource():
            return f"check {action.id} of the source of version {action.artifact.version!r}"
        case CorrectSource():
            return f"start with revision {revision_of(action.artifact)} from its present source"
        case PublishRevision():
            return f"publish revision {action.revision}"
        case AddImageContainer() if action.comparison is not None:
            return f"compare image {action.image} with {action.pod.first_image}"
        case AddImageContainer() if action.settings:
            return "read the values of its ConfigMaps and Secrets"
        case AddImageContainer():
            return f"{'copy' if action.copy else 'check'} {action.path} of image {action.image}"
        case CheckImage():
            return f"check image {action.image}"
        case ChangeImage():
            return f"set the image of {action.change.container.name} to {action.change.image}"
        case RequestCpu():
            each = (f"{amount}m for {name}" for name, amount in action.millicores.items())
            return f"request CPU: {', '.join(each)}"
        case AddInitContainers():
            return ", ".join(f"run init container {c.of} with {c.image}" for c in action.copies)
        case ChangeInitImages():
            return ", ".join(f"set the image of {n} to {to}" for n, to in action.images.items())
        case Enlarge():
            memory = action.limit_bytes and f"the memory limit to {mebibytes(action.limit_bytes)}"
            cpu = action.millicores and f"the CPU limit to {action.millicores}m"
            return f"raise {' and '.join(each for each in (memory, cpu) if each)}"
        case RestoreResources():
            return f"restore {'the CPU limit' if action.keeps_memory else 'the limits'}"


def _attempt(action: AttemptCommand, seen: Observation) -> dict[str, str]:
    return {
        "pod_uid": action.pod.uid,
        "hot_upgrade_uid": seen.uid,
        "revision": action.revision,
        "id": action.id,
    }


def _command_count(action: SetPermit | SetWeight | Promote) -> int:
    """Returns how many commands of this upgrade the agent had when this one was decided."""
    progress = action.pod.agent.progress if action.pod.agent else None
    return progress.commands if progress else 0
