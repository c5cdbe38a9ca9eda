"""The artifact server, one pod for the session, and the artifacts for a spec."""

from tests.cluster.images import artifacts, names
from tests.cluster.images.catalogue import ARTIFACTS_PORT
from tests.cluster.layout import host_port
from tests.e2e import manifests
from tests.e2e.cluster import Object
from tests.e2e.namespace import Namespace

NAME = "artifacts"
NAMESPACE = "artifacts"


class Artifacts:
    def __init__(self, namespace: Namespace) -> None:
        serve = ["httpd", "-f", "-p", str(ARTIFACTS_PORT), "-h", "/artifacts"]
        namespace.apply(manifests.single_pod(NAME, names.ARTIFACTS, serve, "Always"))
        self.address = namespace.ready_pod(NAME).address
        self._url = f"http://{host_port(self.address, ARTIFACTS_PORT)}"

    def spec(self, name: str, version: str) -> Object:
        """A value for spec.artifact. name: a file of tests/cluster/images/artifacts.py."""
        return self.with_digest(name, version, artifacts.artifact(name).sha256)

    def with_digest(self, name: str, version: str, sha256: str) -> Object:
        source = {"http": {"url": f"{self._url}/{name}"}}
        return {"version": version, "source": source, "sha256": sha256}
