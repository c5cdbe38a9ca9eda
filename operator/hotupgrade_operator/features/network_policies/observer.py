"""Reads the NetworkPolicies and pods that the needed paths touch, as a NetworkView."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import replace

from hotupgrade_api.artifact_host import Host
from hotupgrade_api.pod_layout import AGENT_CONTAINER
from hotupgrade_operator.features.network_policies.client import NetworkPolicyClient, endpoint_of
from hotupgrade_operator.features.network_policies.connections import Endpoint
from hotupgrade_operator.features.network_policies.own_policies import is_own
from hotupgrade_operator.features.network_policies.paths import UNKNOWN, NetworkView
from hotupgrade_operator.objects.pod import Pod
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.runtime.settings import Settings

DNS_NAMESPACE, DNS_PODS = "kube-system", "k8s-app=kube-dns"  # in most distributions


class NetworkObserver:
    def __init__(self, client: NetworkPolicyClient, settings: Settings) -> None:
        self._client = client
        self._settings = settings

    async def view(self, seen: Observation, host: Host | None, pods: Sequence[Pod]) -> NetworkView:
        """`host` is where the artifact comes from. If no policy of the pods' namespace selects one
        of them, nothing else is read."""
        policies = await self._client.in_namespace(seen.namespace)
        injected = [
            pod
            for pod in (pods if policies else ())
            if pod.has_init_container(AGENT_CONTAINER)
            and pod.status.pod_ip
            and not pod.metadata.deletion_timestamp
        ]
        view = NetworkView(
            policies=tuple(p for p in policies if not is_own(p, seen.name)),
            own=tuple(p for p in policies if is_own(p, seen.name)),
            pods={pod.metadata.name: endpoint_of(pod, {}) for pod in injected},
            agent_ports={pod.metadata.name: pod.agent_port for pod in injected},
            host=host,
        )
        return await self._with_other_ends(view, seen.namespace) if view.isolated else view

    async def _with_other_ends(self, view: NetworkView, namespace: str) -> NetworkView:
        """A policy of either end can block a path. An operator with a list of namespaces looks for
        the source only beside the pods. An end that it does not find is tried by the agent."""
        host, sees_all = view.host, self._settings.serves_all
        operator = await self._client.pods_by_name(
            self._settings.namespace, self._settings.pod_name
        )
        source: tuple[Pod, ...] = ()
        dns: tuple[Pod, ...] = ()
        if host and host.address:
            source = await self._client.pods_by_address("" if sees_all else namespace, host.address)
        elif host and sees_all:
            dns = await self._client.pods_by_label(DNS_NAMESPACE, DNS_PODS)
        spaces = sorted(
            {namespace, *(pod.metadata.namespace for pod in (*operator, *source, *dns))}
        )
        found = await asyncio.gather(*(self._client.namespace_labels(space) for space in spaces))
        labels = dict(zip(spaces, found, strict=True))
        policies = await asyncio.gather(*(self._client.in_namespace(space) for space in spaces))

        def endpoints(pods: Sequence[Pod]) -> tuple[Endpoint, ...]:
            return tuple(endpoint_of(pod, labels[pod.metadata.namespace]) for pod in pods)

        elsewhere = (p for some in policies for p in some if p.metadata.namespace != namespace)
        return replace(
            view,
            policies=(*view.policies, *elsewhere),
            pods={name: _in_namespace(end, labels[namespace]) for name, end in view.pods.items()},
            operator=next(iter(endpoints(operator)), UNKNOWN),
            source=next(iter(endpoints(source)), Endpoint(host.address if host else "")),
            dns=endpoints(dns),
        )


def _in_namespace(end: Endpoint, namespace_labels: Mapping[str, str]) -> Endpoint:
    return replace(end, pod=end.pod and replace(end.pod, namespace_labels=namespace_labels))
