"""Runs istiod on the node, and Envoy as the gateway for Istio and the Gateway API."""

import itertools
import json
from collections.abc import Iterator, Sequence, Set
from contextlib import contextmanager
from pathlib import Path

import yaml

from tests.cluster import istio
from tests.cluster.layout import NODE_ADDRESS
from tests.e2e.cluster import Cluster, Object
from tests.e2e.daemon import PREFERRED, running

XDS, ISTIOD_HTTP, ENVOY_ADMIN = "127.0.0.1:15010", "127.0.0.1:15080", "127.0.0.1:15000"
NAMESPACE = "istio-system"
SYSTEM = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}}
GATEWAY_LABELS = {"istio": "tests-gateway"}
# Disables telemetry, because this Envoy lacks its filters.
FEATURES = ("PILOT_ENABLE_METADATA_EXCHANGE=false", "PILOT_ENABLE_ALPN_FILTER=false")
MESH = {
    "enablePrometheusMerge": False,
    "enableAutoMtls": False,
    # As docs/canary.md advises, because a stopping server closes Envoy's idle connections.
    "defaultHttpRetryPolicy": {"attempts": 2, "retryOn": "reset,connect-failure,refused-stream"},
    "defaultConfig": {"discoveryAddress": XDS},
}
# Of Istio and the Gateway API. Each further kind slows the API server for all later tests.
KINDS = {"Gateway", "GatewayClass", "HTTPRoute", "VirtualService", "DestinationRule"}
KINDS |= {"PeerAuthentication"}
HTTP2 = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"


# The listeners of the Gateway API's Gateway: one for each route of the tests.
GATEWAY_NAMESPACE, GATEWAY_PORTS = "default", range(19080, 19090)


class Mesh:
    """One gateway proxy, with a separate port for each test."""

    def __init__(self) -> None:
        self._ports = itertools.count(18080)
        self._listeners = iter(GATEWAY_PORTS)

    def gateway(self) -> tuple[Object, str]:
        """A Gateway to apply, and its URL."""
        port = next(self._ports)
        server = {"port": {"number": port, "name": "http", "protocol": "HTTP"}, "hosts": ["*"]}
        gateway = {
            "apiVersion": "networking.istio.io/v1",
            "kind": "Gateway",
            "metadata": {"name": "gateway"},
            "spec": {"selector": GATEWAY_LABELS, "servers": [server]},
        }
        return gateway, f"http://{NODE_ADDRESS}:{port}/"

    def parent(self) -> tuple[Object, str]:
        """A parentRef for an HTTPRoute, and its URL."""
        port = next(self._listeners)
        parent = {"name": "gateway", "namespace": GATEWAY_NAMESPACE, "sectionName": f"http-{port}"}
        return parent, f"http://{NODE_ADDRESS}:{port}/"


def install_crds(cluster: Cluster, kinds: Set[str] = KINDS) -> None:
    """Installs the CRDs of these kinds, and waits until they are established."""
    built = istio.build()
    texts = (file.read_text() for file in (built.crds, built.gateway_crds))
    crds = (crd for text in texts for crd in yaml.load_all(text, yaml.CSafeLoader) if crd)
    wanted = [crd for crd in crds if crd["spec"]["names"]["kind"] in kinds]
    cluster.kubectl("create", "-f", "-", stdin="".join(map(json.dumps, wanted)))
    cluster.await_crds()


@contextmanager
def mesh(cluster: Cluster, folder: Path) -> Iterator[Mesh]:
    """Runs until the block ends. folder: for the configurations."""
    cluster.apply(SYSTEM, *_gateway())
    proxy = folder / "envoy.yaml"
    proxy.write_text(yaml.safe_dump(_bootstrap()))
    envoy = [*PREFERRED, str(istio.envoy()), "--config-path", str(proxy), "--concurrency", "1"]
    envoy += ["--disable-hot-restart"]  # it would share memory with other Envoys on this machine
    with istiod(cluster, folder, MESH, (), ("--httpsAddr=", "--secureGRPCAddr=")):
        with running(envoy, cluster.layout.logs / "envoy.log", f"http://{ENVOY_ADMIN}/ready"):
            yield Mesh()


@contextmanager
def istiod(
    cluster: Cluster, folder: Path, config: Object, variables: Sequence[str], options: Sequence[str]
) -> Iterator[None]:
    """One at a time. config: of the mesh. variables: each as NAME=VALUE."""
    file = folder / "mesh.yaml"
    file.write_text(yaml.safe_dump(config))
    command = [*PREFERRED, "env", f"--chdir={folder}", *FEATURES, *variables, "POD_NAME=istiod"]
    command += [f"{name}={value}" for name, value in istio.NO_CLOUD.items()]
    command += [str(istio.build().istiod), "discovery", f"--meshConfig={file}", *options]
    command += [f"--kubeconfig={cluster.layout.kubeconfig('admin')}", f"--grpcAddr={XDS}"]
    command += [f"--httpAddr={ISTIOD_HTTP}"]
    with running(command, cluster.layout.logs / "istiod.log", f"http://{ISTIOD_HTTP}/ready"):
        yield


def destination_rule(namespace: str, name: str) -> Object:
    """A DestinationRule whose subsets select every pod until an upgrade narrows them."""
    subsets = [{"name": subset, "labels": {"app": name}} for subset in ("stable", "canary")]
    return {
        "apiVersion": "networking.istio.io/v1",
        "kind": "DestinationRule",
        "metadata": {"name": name},
        "spec": {"host": _host(namespace, name), "subsets": subsets},
    }


def virtual_service(namespace: str, name: str, route: str) -> Object:
    destinations = [
        {"destination": {"host": _host(namespace, name), "subset": subset}, "weight": weight}
        for subset, weight in (("stable", 100), ("canary", 0))
    ]
    return {
        "apiVersion": "networking.istio.io/v1",
        "kind": "VirtualService",
        "metadata": {"name": name},
        "spec": {
            "hosts": ["*"],
            "gateways": ["gateway"],
            "http": [{"name": route, "route": destinations}],
        },
    }


def _gateway() -> list[Object]:
    """A Gateway of the Gateway API, and a Service by which istiod finds the proxy. Both must be in
    the proxy's namespace."""
    metadata = {"name": "gateway", "namespace": GATEWAY_NAMESPACE}
    ports = [{"name": f"http-{port}", "port": port} for port in GATEWAY_PORTS]
    allowed = {"allowedRoutes": {"namespaces": {"from": "All"}}, "protocol": "HTTP"}
    host = _host(GATEWAY_NAMESPACE, "gateway")
    api = {"apiVersion": "gateway.networking.k8s.io/v1", "metadata": metadata}
    return [
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": metadata,
            "spec": {"selector": GATEWAY_LABELS, "ports": ports},
        },
        {
            **api,
            "kind": "Gateway",
            "spec": {
                "gatewayClassName": "istio",  # created by istiod
                "addresses": [{"type": "Hostname", "value": host}],
                "listeners": [{**allowed, **port} for port in ports],
            },
        },
    ]


def _host(namespace: str, name: str) -> str:
    return f"{name}.{namespace}.svc.cluster.local"


def _bootstrap() -> Object:
    ads = {"ads": {}, "resource_api_version": "V3"}
    xds = {
        "name": "xds",
        "type": "STATIC",
        "typed_extension_protocol_options": {
            HTTP2: {
                "@type": f"type.googleapis.com/{HTTP2}",
                "explicit_http_config": {"http2_protocol_options": {}},
            }
        },
        "load_assignment": {
            "cluster_name": "xds",
            "endpoints": [{"lb_endpoints": [{"endpoint": {"address": _address(XDS)}}]}],
        },
    }
    metadata = {"NAMESPACE": "default", "LABELS": GATEWAY_LABELS, "INSTANCE_IPS": NODE_ADDRESS}
    metadata |= {"NAME": "gateway", "CLUSTER_ID": "Kubernetes", "ISTIO_VERSION": "1.30.0"}
    return {
        "node": {
            "id": f"router~{NODE_ADDRESS}~gateway.default~default.svc.cluster.local",
            "cluster": "gateway.default",
            "metadata": metadata,
        },
        "admin": {"address": _address(ENVOY_ADMIN)},
        "dynamic_resources": {
            "lds_config": ads,
            "cds_config": ads,
            "ads_config": {
                "api_type": "GRPC",
                "transport_api_version": "V3",
                "grpc_services": [{"envoy_grpc": {"cluster_name": "xds"}}],
            },
        },
        "static_resources": {"clusters": [xds]},
    }


def _address(text: str) -> Object:
    host, port = text.split(":")
    return {"socket_address": {"address": host, "port_value": int(port)}}
