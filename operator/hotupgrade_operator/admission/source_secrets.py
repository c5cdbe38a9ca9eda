"""The Secrets of private artifacts: mounted into boot and agent, never into the app.

The operator knows only their names. A volume of a running pod cannot change, so a pod has the
Secrets that its HotUpgrade named when it was created.
"""

from collections.abc import Mapping
from typing import Any

from hotupgrade_api import pod_layout as layout
from hotupgrade_api.agent_messages import BootConfig
from hotupgrade_api.artifact import Artifact
from hotupgrade_api.resource import HotUpgradeSpec
from hotupgrade_operator.validation.artifact import is_object_name

Object = dict[str, Any]
Secrets = Mapping[str, str]  # names of Secrets, by volume


def mounted_secrets(spec: HotUpgradeSpec, boot: BootConfig) -> Secrets:
    """Those of the spec and of the version that the pod starts with."""
    wanted, first = _secret(spec.artifact), _secret(boot.artifact)
    found = {layout.SECRET_VOLUME: wanted}
    if first != wanted:
        found[layout.STABLE_SECRET_VOLUME] = first
    # The API server would reject a pod with an invalid name.
    return {volume: name for volume, name in found.items() if is_object_name(name)}


def secret_volumes(secrets: Secrets) -> list[Object]:
    """Optional: a pod starts without the Secret, and the kubelet mounts it when it exists."""
    return [
        {"name": volume, "secret": {"secretName": name, "optional": True}}
        for volume, name in secrets.items()
    ]


def secret_mounts(secrets: Secrets) -> list[Object]:
    return [
        {"name": volume, "mountPath": f"{layout.SECRET_DIR}/{name}", "readOnly": True}
        for volume, name in secrets.items()
    ]


def _secret(artifact: Artifact | None) -> str:
    return artifact.secret_ref.name if artifact and artifact.secret_ref else ""
