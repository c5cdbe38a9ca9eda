"""Runs a kubeconfig's credential plugin as kubectl does. The library would hide the plugin's
standard error, which may say "open this page".

https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins
"""

import asyncio
import json
import os
import sys
from base64 import b64encode
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from kubernetes.aio.config import ConfigException


async def credential(given: Any, cluster: Mapping[str, Any]) -> dict[str, Any]:
    """The status of the ExecCredential. given: `exec` of the kubeconfig's user. Raises
    ConfigException."""
    command, version = given["command"], given["apiVersion"]
    interactive = given.safe_get("interactiveMode") != "Never" and sys.stdin.isatty()
    spec: dict[str, Any] = {"interactive": interactive}
    if given.safe_get("provideClusterInfo"):
        spec["cluster"] = _cluster_info(cluster)
    asked = {"apiVersion": version, "kind": "ExecCredential", "spec": spec}
    more = {variable["name"]: variable["value"] for variable in given.safe_get("env") or []}
    try:
        process = await asyncio.create_subprocess_exec(
            command,
            *(given.safe_get("args") or []),
            env={**os.environ, **more, "KUBERNETES_EXEC_INFO": json.dumps(asked)},
            stdin=None if interactive else asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
        )
    except OSError as error:
        hint = given.safe_get("installHint") or "install it, or sign in another way"
        raise ConfigException(f"cannot run {command}: {error.strerror}; {hint}") from error
    output, _ = await process.communicate()
    if process.returncode:
        raise ConfigException(f"{command} ended with exit status {process.returncode}")
    try:
        status: dict[str, Any] = json.loads(output)["status"]
    except (ValueError, KeyError, TypeError) as error:
        raise ConfigException(f"cannot read the credential that {command} printed") from error
    return status


def _cluster_info(cluster: Mapping[str, Any]) -> dict[str, Any]:
    """The cluster as a plugin gets it, with its CA as data."""
    kept = ("certificate-authority", "extensions")
    info = {name: value for name, value in cluster.items() if name not in kept}
    if file := cluster.get("certificate-authority"):
        info["certificate-authority-data"] = b64encode(Path(file).read_bytes()).decode()
    for extension in cluster.get("extensions") or ():
        if extension["name"] == "client.authentication.k8s.io/exec":
            info["config"] = extension["extension"]
    return info
