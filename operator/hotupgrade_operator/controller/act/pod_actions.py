"""Carries out the actions of a plan on one pod: commands to its agent, and changes of the pod."""

import asyncio
import logging

from hotupgrade_api import clock
from hotupgrade_api.agent_messages import AgentStatus, PermitRequest
from hotupgrade_api.mounted_objects import ANNOTATION_REFRESH
from hotupgrade_api.restart import Values
from hotupgrade_api.stop_first import Permit
from hotupgrade_operator.admission.injection.file_containers import (
    comparer,
    followed_copier,
    image_checker,
    image_container,
    init_copy,
    lister,
    settings_reader,
    variables_set_by_pod,
    with_store_memory,
)
from hotupgrade_operator.clients.agents.client import AgentRefused, Agents, AgentUnreachable
from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.clients.certs.rotation import CertificateRotation
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.controller.act import agent_commands
from hotupgrade_operator.controller.act.refusals import Refusals
from hotupgrade_operator.controller.short_lived_pods import ShortLivedPods
from hotupgrade_operator.objects.kube import openshift
from hotupgrade_operator.objects.kube.resource import Object
from hotupgrade_operator.objects.pod import Pod
from hotupgrade_operator.objects.records import running
from hotupgrade_operator.objects.records.inspection import ANNOTATION_CHECK
from hotupgrade_operator.release.delivery.data.named_version import version_to_restore
from hotupgrade_operator.release.model.actions import (
    AddImageContainer,
    AddInitContainers,
    Adopt,
    ChangeImage,
    ChangeInitImages,
    CheckImage,
    CheckSource,
    CorrectSource,
    Enlarge,
    PodAction,
    PodChange,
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
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.runtime import metrics

log = logging.getLogger("hotupgrade.operator")

REPORT_SECONDS = 1.0  # for a kubelet to report that a readiness probe has passed


class PodActions:
    def __init__(
        self,
        cluster: Cluster,
        agents: Agents,
        pods: PodCache,
        certificates: CertificateRotation,
        short_lived_pods: ShortLivedPods,
    ) -> None:
        self._cluster = cluster
        self._agents = agents
        self._pods = pods
        self._certificates = certificates
        self._short_lived_pods = short_lived_pods
        self._refusals = Refusals()

    async def execute(self, action: PodAction, wanted: Wanted, address: str) -> AgentStatus | None:
        """Returns the status if the agent at `address` has answered with one. Raises nothing,
        because a failure is logged and counted."""
        if isinstance(action, Enlarge | RestoreResources) and action.pod.resizing:
            return None  # it was sent, and the kubelet needs a moment
        answer, result, why = None, "ok", ""
        text = agent_commands.audit_text(action, wanted.seen)
        request = f"{action.pod.uid} {text}"
        if self._refusals.is_refused(request, clock.monotonic()):
            return None
        key = wanted.seen.namespace, action.pod.name
        log.info("audit: %s/%s: %s", *key, text)
        try:
            answer = await self._send(action, wanted, address)
            self._refusals.note(request, None, clock.monotonic())
        except AgentRefused as error:
            result, why = "refused", str(error)
        except AgentUnreachable as error:
            result, why = "unreachable", str(error)
        except ApiError as error:
            self._refusals.note(request, error, clock.monotonic())
            if not error.not_found:  # else the pod was deleted: nothing is left to do
                result, why = "error", str(error)
        if why:
            log.warning("%s/%s: %s: %s", *key, action.command, why)
        metrics.COMMANDS.labels(action.command, result).inc()
        return answer

    async def _send(  # noqa: PLR0912  (one for each kind)
        self, action: PodAction, wanted: Wanted, address: str
    ) -> AgentStatus | None:
        agents, seen = self._agents, wanted.seen
        match action:
            case StartUpgrade():
                await self._refresh_volumes(seen, action)
                command = agent_commands.upgrade_command(action, wanted)
                return await agents.put_upgrade(address, command)
            case RollBack():
                return await agents.roll_back(
                    address, agent_commands.rollback_request(action, seen)
                )
            case SetWeight():
                return await agents.set_weight(address, agent_commands.weight_request(action, seen))
            case SetPermit():
                return await self._permit(wanted, action, address)
            case ReportPeers():
                return await agents.note_peers(address, agent_commands.peers_request(action, seen))
            case Promote():
                return await agents.promote(address, agent_commands.promote_request(action, seen))
            case Adopt():
                await agents.adopt(address, agent_commands.owner_update(action, seen))
            case PushTrust():
                ca_bundle = self._certificates.identity.bundle.decode()
                await agents.push_trust(address, agent_commands.trust_update(action, ca_bundle))
            case CheckSource():
                await agents.check_source(address, agent_commands.check_request(action))
            case CorrectSource():
                await agents.correct_source(address, agent_commands.source_update(action))
            case PublishRevision():
                await self._publish_revision(wanted, action)
            case _:
                pod = self._pods.find_same((seen.namespace, action.pod.name), action.pod.uid)
                changed = await self._change(seen, action, pod) if pod else None
                if changed is not None:
                    self._pods.update(changed)
        return None

    async def _change(self, seen: Observation, action: PodChange, pod: Pod) -> Pod | None:
        """Returns the pod after the change, or None if it was deleted or has not changed."""
        twins, resizes = self._cluster.twins, self._cluster.resizes
        containers, app = self._cluster.ephemeral_containers, action.pod.record.container
        match action:
            case AddImageContainer():
                return await self._add_image_containers(action, pod)
            case AddInitContainers():
                found = await containers.read_init(pod)
                added = (init_copy(c.name, c.image, found[c.of], c.command) for c in action.copies)
                return await containers.add(pod, *added) if found else None
            case ChangeInitImages():
                return await twins.change_init_images(pod, action.images)
            case CheckImage():
                return await self._check_image(seen, action, pod)
            case ChangeImage():
                return await twins.change_image(pod, action.change, action.init_containers)
            case RequestCpu():
                return await twins.request_cpu(pod, action.millicores)
            case Enlarge():
                return await resizes.enlarge(
                    pod, app, action.limit_bytes, action.millicores, action.pod.restarts
                )
            case RestoreResources():
                return await resizes.restore(pod, action.refused, keeps_memory=action.keeps_memory)

    async def _refresh_volumes(self, seen: Observation, action: StartUpgrade) -> None:
        """Makes the kubelet update the pod's ConfigMaps and Secrets. If a policy refuses that, the
        command is sent all the same: its agent then reports why the release needs new pods."""
        if not (action.configuration and action.configuration.values is Values.MOUNTED):
            return
        if pod := self._pods.find_same((seen.namespace, action.pod.name), action.pod.uid):
            try:
                self._pods.update(
                    await self._cluster.annotate(pod, {ANNOTATION_REFRESH: action.id})
                )
            except ApiError as error:
                if not error.by_policy:
                    raise
                log.warning("%s/%s: cannot update its volumes: %s", *pod.key, error)

    async def _permit(self, wanted: Wanted, action: SetPermit, address: str) -> AgentStatus | None:
        """A withdrawn pod does not hold its clients back, so it must really be unready when it
        stops. It may have become ready just before its withdrawal, and the kubelet or the watch may
        not have reported that yet."""
        pod = self._pods.find_same((wanted.seen.namespace, action.pod.name), action.pod.uid)
        seems_withdrawn = action.pod.is_withdrawn_but_running and not action.pod.ready
        if pod and seems_withdrawn and action.permit.includes(Permit.STOP):
            latest = await self._cluster.read_pod(pod)
            if latest and latest.ready:
                self._pods.update(latest)
                return None
        answer = await self._agents.permit(address, await self._prepare_permit(wanted, action))
        if action.permit is Permit.WITHDRAW and not action.pod.ready:
            await asyncio.sleep(REPORT_SECONDS)
        return answer

    async def _prepare_permit(self, wanted: Wanted, action: SetPermit) -> PermitRequest:
        """Builds the permit. Before a stop, it records the next image or named version on the pod,
        because a backup must have that record before the version can change the data. The Services
        are read only now, because a release may change them."""
        pod = self._pods.find_same((wanted.seen.namespace, action.pod.name), action.pod.uid)
        if pod is None or not action.permit.includes(Permit.STOP):
            return agent_commands.permit_request(action, wanted.seen)
        ports = await self._cluster.services.ports_of(pod)
        if (image := wanted.image_to_publish(action.pod, action.revision)) is not None:
            notes = running.image_annotations(pod.spec, wanted.seen.workload, wanted.app, image)
            await self._annotate(action, pod, notes)
        named = running.encode_version(version_to_restore(wanted, action.revision))
        if named != pod.metadata.annotations.named_version:
            await self._annotate(action, pod, {running.VERSION: named or None})
        return agent_commands.permit_request(action, wanted.seen, ports)

    async def _annotate(self, action: PodAction, pod: Pod, notes: Object) -> None:
        """Records a policy's refusal as an obstacle, as the upgrade needs these annotations."""
        cluster = self._cluster
        try:
            self._pods.update(await cluster.annotate(pod, notes))
        except ApiError as error:
            if error.by_policy:
                way = cluster.twins if action.pod.twin else cluster.ephemeral_containers
                way.record_error(action.pod.uid, "annotate it", error)
            raise

    async def _publish_revision(self, wanted: Wanted, action: PublishRevision) -> None:
        namespace, image, notes = wanted.seen.namespace, action.image, Object()
        if image is not None and (pod := self._pods.find(namespace, action.pod.name)):
            notes = running.image_annotations(pod.spec, wanted.seen.workload, wanted.app, image)
        if action.named_version is not None:
            notes = {**notes, running.VERSION: action.named_version or None}
        key, uid = (namespace, action.pod.name), action.pod.uid
        revision, version = action.revision, action.version
        with self._pods.publishing(uid, revision, version):
            self._pods.update(
                await self._cluster.publish_revision(key, uid, revision, version, notes)
            )

    async def _add_image_containers(self, action: AddImageContainer, pod: Pod) -> Pod | None:
        whole = await self._cluster.read_whole_pod(pod)
        app = _app_of(whole, action) if whole else {}
        if whole is None or ((action.comparison or action.settings) and not app):
            return None
        volumes = {each["name"] for each in whole["spec"].get("volumes") or []}
        added = _image_containers(action, pod, app, volumes)
        return await self._cluster.ephemeral_containers.add(
            pod, *(openshift.within_scc(each, whole, app) for each in added)
        )

    async def _check_image(self, seen: Observation, action: CheckImage, pod: Pod) -> Pod | None:
        whole = await self._cluster.read_whole_pod(pod) if action.pod.twin else None
        if whole is None:
            return None
        app = _app_of(whole, action)
        both = action.pod.agent.launchers if action.pod.agent else None
        known = both and (both.app or both.twin)
        files = known.mounted_files if known else []
        checker = image_checker(action.name, action.image, app, files)
        if action.in_own_pod:
            # After any change of a pod, the kubelet updates its ConfigMap and Secret volumes.
            await self._annotate(action, pod, {ANNOTATION_CHECK: action.name})
            is_created = await self._short_lived_pods.check(seen, whole, app, checker)
            if is_created:
                return None
        return await self._cluster.ephemeral_containers.add(
            pod, openshift.within_scc(checker, whole, app)
        )


def _app_of(whole: Object, action: PodAction) -> Object:
    """Returns the app's container, or an empty one if the pod's record names none of them."""
    name = action.pod.record.container
    return next((each for each in whole["spec"]["containers"] if each["name"] == name), {})


def _image_containers(
    action: AddImageContainer, pod: Pod, app: Object, volumes: set[str]
) -> list[Object]:
    """`app` is the app's container in the pod, and `volumes` names the pod's volumes."""
    name, image, path, copy = action.name, action.image, action.path, action.copy
    if action.comparison is not None:
        is_listed = any(each.name == action.comparison.lister for each in pod.image_containers)
        first = [] if is_listed else [lister(action.comparison, app)]
        return [*first, comparer(action.comparison, app)]
    if action.settings:
        return [with_store_memory(settings_reader(name, action.settings, app), volumes)]
    if action.followed:
        return [with_store_memory(followed_copier(name, image, path, copy, app), volumes)]
    container = image_container(name, image, path, copy, pod.agent_user, action.runner)
    return [container | variables_set_by_pod(app) if copy else container]
