"""Violations of the `restricted` Pod Security Standard in a pod's spec.

https://kubernetes.io/docs/concepts/security/pod-security-standards/. Only the
fields that the pods of hotupgrade and of its examples set are checked.
"""

from typing import Any

VOLUMES = {"configMap", "downwardAPI", "emptyDir", "ephemeral", "persistentVolumeClaim"}
VOLUMES |= {"projected", "secret"}


def violations(spec: dict[str, Any]) -> list[str]:
    """One line for each violation."""
    found = [f"{name} is set" for name in ("hostNetwork", "hostPID", "hostIPC") if spec.get(name)]
    for volume in spec.get("volumes", []):
        found += [f"volume {kind}" for kind in volume.keys() - {"name"} - VOLUMES]
    of_pod = spec.get("securityContext", {})
    for container in [*spec.get("initContainers", []), *spec["containers"]]:
        context = {**of_pod, **container.get("securityContext", {})}
        met = {
            "runAsNonRoot": context.get("runAsNonRoot") is True,
            "runAsUser": context.get("runAsUser") != 0,
            "seccompProfile": context.get("seccompProfile", {}).get("type") == "RuntimeDefault",
            "allowPrivilegeEscalation": context.get("allowPrivilegeEscalation") is False,
            "privileged": not context.get("privileged"),
            "capabilities": context.get("capabilities") == {"drop": ["ALL"]},
        }
        found += [f"{container['name']}: {name}" for name, good in met.items() if not good]
    return found
