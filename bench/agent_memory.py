"""The memory of an idle agent, also after upgrades, and its peak in the most expensive fetch."""

import base64
import compileall
import hashlib
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
from compression import zstd
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import cycle
from pathlib import Path

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

import hotupgrade_agent
import hotupgrade_api
from bench.processes import Memory, Resident, larger, memory, resident, wait_until_listening
from bench.report import MIB
from hotupgrade_agent.certificate import make_pem
from hotupgrade_agent.fetch.archive import ZSTD_WINDOW_LOG
from hotupgrade_api import pod_layout
from tests.functional.agent.agent_process import Pod
from tests.functional.agent.app_pod import QUICK
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.agent.mounted_secret import secret
from tests.functional.launcher_process import free_port, go_server

SETTLE_SECONDS = 3.0
UPGRADES = 10


def agent_resident(directory: Path) -> Resident:
    """Measures the second of two agents: its modules are already compiled, as in the image.
    Compiling them would add 3 MB."""
    _run(directory / "first")
    return _run(directory / "second")


def _run(directory: Path) -> Resident:
    directory.mkdir()
    port, metrics = free_port(), free_port()
    store = directory / "store"
    store.mkdir()
    token = directory / "token"
    token.write_text("none")
    certificate = make_pem("hotupgrade-operator").decode()
    env = {
        **{key: value for key, value in os.environ.items() if key != "PYTHONDONTWRITEBYTECODE"},
        "PYTHONPYCACHEPREFIX": str(directory.parent / "compiled"),
        pod_layout.ENV_POD_NAME: "bench",
        pod_layout.ENV_POD_NAMESPACE: "bench",
        pod_layout.ENV_POD_UID: "bench",
        pod_layout.ENV_POD_IP: "127.0.0.1",
        pod_layout.ENV_HOT_UPGRADE_UID: "bench",
        pod_layout.ENV_STORE: str(store),
        pod_layout.ENV_STORE_LIMIT: str(1 << 30),
        pod_layout.ENV_SOCKET: str(directory / "launcher.sock"),
        pod_layout.ENV_AGENT_PORT: str(port),
        pod_layout.ENV_METRICS_PORT: str(metrics),
        pod_layout.ENV_BIND_ADDRESS: "127.0.0.1",
        pod_layout.ENV_CA_BUNDLE: certificate[certificate.index("-----BEGIN CERT") :],
        pod_layout.ENV_TOKEN_FILE: str(token),
    }
    command = [sys.executable, "-m", "hotupgrade_agent.main", "serve"]
    with subprocess.Popen(command, env=env) as process:
        try:
            wait_until_listening(metrics)
            time.sleep(SETTLE_SECONDS)
            return resident(process.pid)
        finally:
            process.terminate()


def at_rest(directory: Path) -> tuple[Memory, Memory]:
    """Before and after some upgrades."""
    versions = {name: go_server(name) for name in ("v2", "v1")}
    command = [str(go_server("v1")), f"127.0.0.1:{free_port()}"]
    with Artifacts(versions) as files, Pod(directory, command) as pod:
        before = _settled(pod)
        for number, name in zip(range(UPGRADES), cycle(versions)):
            pod.upgrade(str(number), f"{files.url}/{name}", versions[name], handoff=QUICK)
            _await_commit(pod, f"u-{number}")
        return before, _settled(pod)


def _settled(pod: Pod) -> Memory:
    time.sleep(SETTLE_SECONDS)
    return memory(_family(pod.processes[-1].pid))


def _await_commit(pod: Pod, identity: str) -> None:
    if (progress := pod.finished(identity))["state"] != "committed":
        raise SystemExit(f"the upgrade has failed: {progress}")


def fetch_peak(directory: Path) -> tuple[Memory, Memory]:
    """Sampled in an upgrade to a signed archive with zstd's largest window; and after it."""
    app, archive, signature = directory / "app", directory / "v2", directory / "v2.sig"
    app.mkdir()
    shutil.copy(go_server("v2"), app / "server")
    (app / "data").write_bytes(os.urandom(64 * MIB))
    window = {int(zstd.CompressionParameter.window_log): ZSTD_WINDOW_LOG}
    with (
        zstd.open(archive, "w", options=window) as file,
        tarfile.open(fileobj=file, mode="w|") as tar,
    ):
        tar.add(app, ".")
    key, content = ec.generate_private_key(ec.SECP256R1()), archive.read_bytes()
    signature.write_bytes(base64.b64encode(key.sign(content, ec.ECDSA(hashes.SHA256()))))
    form = serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo
    secret(directory, cosign_pub=key.public_key().public_bytes(*form))
    command = [str(app / "server"), f"127.0.0.1:{free_port()}"]
    with (
        Artifacts({"v2": archive, "v2.sig": signature}) as files,
        Pod(directory, command, env={pod_layout.ENV_SECRET_DIR: str(directory / "secrets")}) as pod,
        ThreadPoolExecutor(1) as pool,
    ):
        artifact = {
            "source": {"http": {"url": f"{files.url}/v2"}},
            "sha256": hashlib.sha256(content).hexdigest(),
            "format": "TarZst",
            "replaces": str(app),
            "secretRef": {"name": "login"},
            "signature": {"cosign": {"key": "cosign.pub"}},
        }
        pod.upgrade("v2", "", archive, artifact=artifact)
        peak, ended = Memory(), pool.submit(_await_commit, pod, "u-v2")
        while not ended.done():
            peak = larger(peak, memory(_family(pod.processes[-1].pid)))
            time.sleep(0.01)
        ended.result()
        return peak, _settled(pod)


def _family(pid: int) -> list[int]:
    found = [pid]
    with suppress(OSError):  # it has ended
        for file in Path(f"/proc/{pid}/task").glob("*/children"):
            found += [each for child in file.read_text().split() for each in _family(int(child))]
    return found


if __name__ == "__main__":
    for package in (*hotupgrade_agent.__path__, *hotupgrade_api.__path__):
        compileall.compile_dir(package, quiet=1)  # as in the image
    print("MiB: PSS | without files | with all files")
    for title, measure in (
        (f"at rest; after {UPGRADES} upgrades", at_rest),
        ("peak with a signed zstd archive; after it", fetch_peak),
    ):
        with tempfile.TemporaryDirectory() as folder:
            print(f"{title}:", "; ".join(map(str, measure(Path(folder)))))
