"""A workload with scope Image that keeps data, and so stops first."""

import os

from tests.e2e.manifests import PORT, PROBE_SECONDS, UID
from tests.e2e.whole_image import (
    deployed,
)

SET = "StatefulSet"
ASK = ["/app/server", "check", f"http://127.0.0.1:{PORT}/ready"]
COMMAND = {"exec": {"command": ASK}, "periodSeconds": 2, "timeoutSeconds": PROBE_SECONDS}


def database(namespace, image, app=None, spec=None, **handoff):
    """A StatefulSet with a claim, and with commands as probes and as its hook."""
    folder = namespace.cluster.layout.data / namespace.name
    folder.mkdir()
    os.chown(folder, UID, UID)
    folder.chmod(0o777)
    kind, size = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}, {"storage": "1G"}
    disk = {**kind, "capacity": size, "hostPath": {"path": str(folder)}}
    claim = {**kind, "volumeName": namespace.name, "resources": {"requests": size}}
    volume = {"kind": "PersistentVolume", "metadata": {"name": namespace.name}, "spec": disk}
    namespace.cluster.apply({"apiVersion": "v1", **volume})
    own = {
        "env": [{"name": "STARTS_FILE", "value": "/data/starts"}],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        "imagePullPolicy": "Always",
        "readinessProbe": COMMAND,
        "lifecycle": {"preStop": {"exec": {"command": ASK}}},
    }
    claims = {"volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}]}
    handoff = {"rollbackWindowSeconds": 1, "maxWaitSeconds": 90, **handoff}
    app = own | (app or {})
    return deployed(
        namespace, image, SET, app, spec, workload_spec=claims, handoff=handoff, user=None
    )
