"""A new pod's container boot, and an operator's client that reaches it and a running pod."""

import os
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import msgspec

from hotupgrade_api import pod_layout as layout
from hotupgrade_api.artifact import Artifact
from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.revision import revision_of
from hotupgrade_api.store_records import RevisionRecord
from hotupgrade_operator.clients.agents.client import Agents
from hotupgrade_operator.clients.agents.relay import Peer
from tests.functional.agent.agent_process import POD_UID, Pod
from tests.functional.launcher_process import free_port, launcher_binary, listens, until

NEW_UID = "new-pod"


class Reviewer:
    async def pod_uid(self, token: str) -> str:
        return NEW_UID if token == NEW_UID else POD_UID


def operator_of(pod: Pod) -> Agents:
    agents = Agents(Reviewer())
    agents.set_tls_context(pod.as_operator())
    return agents


def peer(pod: Pod) -> Peer:
    return Peer("web-1", POD_UID, f"127.0.0.1:{pod.port}")


class NewPod(ExitStack):
    """It trusts the operator of `beside`, and has the same Secrets."""

    def __init__(self, beside: Pod, artifact: Artifact) -> None:
        super().__init__()
        folder, self.port = beside.directory / "new", free_port()
        self.store, self.told = folder / "store", folder / "termination-log"
        self.peer = Peer("web-2", NEW_UID, f"127.0.0.1:{self.port}")
        (folder / "bin").mkdir(parents=True)
        (folder / "bin/hotupgrade-launcher").symlink_to(launcher_binary())
        (folder / "token").write_text(NEW_UID)
        self.told.touch()
        pem = beside.operator_pem.read_text()
        config = BootConfig(revision=revision_of(artifact), version="2", artifact=artifact)
        self.env = {
            **os.environ,
            **beside.env,
            "PATH": f"{folder}/bin:{os.environ['PATH']}",
            layout.ENV_POD_NAME: self.peer.name,
            layout.ENV_POD_NAMESPACE: "default",
            layout.ENV_POD_UID: NEW_UID,
            layout.ENV_CA_BUNDLE: pem[pem.index("-----BEGIN CERTIFICATE") :],
            layout.ENV_STORE: str(self.store),
            layout.ENV_SOCKET: str(folder / "launcher.sock"),
            layout.ENV_TERMINATION_LOG: str(self.told),
            layout.ENV_TOKEN_FILE: str(folder / "token"),
            layout.ENV_BIND_ADDRESS: "127.0.0.1",
            layout.ENV_AGENT_PORT: str(self.port),
            layout.ENV_METRICS_PORT: str(free_port()),
            layout.ENV_BOOT: msgspec.json.encode(config).decode(),
        }

    def start(self, verb: str = "boot") -> subprocess.Popen[bytes]:
        command = [sys.executable, "-m", "hotupgrade_agent.main", verb]
        process = self.enter_context(subprocess.Popen(command, env=self.env))
        self.callback(process.kill)
        return process

    def fail_and_wait(self) -> subprocess.Popen[bytes]:
        """As a kubelet starts it. Returns the second run."""
        assert self.start().wait(60) == 1
        process = self.start()
        until("boot listens", lambda: listens("127.0.0.1", self.port))
        return process

    def program(self) -> Path | None:
        """What the app would start with."""
        if not (link := self.store / "current").exists():
            return None
        return self.store / msgspec.json.decode(link.read_bytes(), type=RevisionRecord).program.file
