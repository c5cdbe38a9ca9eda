"""Adds an API group to the API server, which a function of the test answers."""

import ssl
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from tests.e2e.cluster import TIMEOUT, Cluster, Object
from tests.e2e.http_endpoint import LOOPBACK, Endpoint


@contextmanager
def api_service(
    cluster: Cluster, group: str, version: str, answer: Callable[[str], Object]
) -> Iterator[None]:
    """answer: returns the body for GET of a path."""
    tls, pki = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), cluster.layout.pki
    tls.load_cert_chain(pki / "apiserver.crt", pki / "apiserver.key")
    endpoint = Endpoint(answer, tls)
    name = f"{version}.{group}"
    service = {"name": group.replace(".", "-"), "namespace": "default"}
    cluster.apply(
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": service,
            "spec": {"type": "ExternalName", "externalName": LOOPBACK},
        },
        {
            "apiVersion": "apiregistration.k8s.io/v1",
            "kind": "APIService",
            "metadata": {"name": name},
            "spec": {
                "group": group,
                "version": version,
                "service": {**service, "port": endpoint.port},
                "insecureSkipTLSVerify": True,
                "groupPriorityMinimum": 100,
                "versionPriority": 100,
            },
        },
    )
    try:
        cluster.kubectl("wait", "--for=condition=Available", f"apiservice/{name}", TIMEOUT)
        yield
    finally:
        # Without its server, no namespace could be deleted.
        cluster.kubectl("delete", "apiservice", name)
        endpoint.close()
