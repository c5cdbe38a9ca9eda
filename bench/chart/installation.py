"""One copy of the chart in a namespace of its own, with a pod for the client."""

import json
import shlex
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from threading import Timer
from typing import Any

from bench.chart.client import UP
from bench.chart.options import RELEASE, Options
from bench.chart.protocols import parse_target

Object = dict[str, Any]

ROOT = Path(__file__).resolve().parents[2]
PLUGIN = str(Path(sys.executable).with_name("kubectl-hotupgrade"))
CLIENT = "bench-client"
CLIENT_FILES = (
    "bench/chart/client.py",
    "bench/chart/protocols.py",
    "bench/new_connections.py",
    "bench/release_picture.py",
)
CLIENT_LIFE_STEPS = 20  # its pod ends after this many timeouts, if nobody removes it


class CannotMeasure(Exception):
    """A step failed. The other ways are still measured."""


@dataclass(frozen=True)
class Session:
    """A command that runs in a pod."""

    process: subprocess.Popen[str]

    def send(self, line: str) -> None:
        print(line, file=self.process.stdin, flush=True)

    def line(self) -> str:
        """Raises CannotMeasure if the command has ended."""
        assert self.process.stdout and self.process.stderr
        if line := self.process.stdout.readline():
            return str(line.strip())
        why = self.process.stderr.read().strip() or "it took longer than --timeout"
        raise CannotMeasure(f"a command in a pod failed: {why}")

    def until(self, wanted: str) -> None:
        while self.line() != wanted:
            pass

    def rest(self) -> list[str]:
        assert self.process.stdout
        return list(self.process.stdout)


@dataclass(frozen=True)
class Installation:
    """name: of the namespace and the release. Cluster-wide objects of a chart contain the
    release's name, so each copy needs another."""

    options: Options
    name: str
    logs: Path

    @property
    def workload(self) -> str:
        return self.options.workload.replace(RELEASE, self.name)

    @property
    def timeout(self) -> str:
        return f"--timeout={self.options.timeout}s"

    def run(self, *words: str, stdin: str = "", check: bool = True, log: bool = True) -> str:
        """Runs kubectl, Helm or the plugin in the namespace. log: also its output."""
        command = [words[0], words[1], f"--namespace={self.name}", *words[2:]]
        began = f"{datetime.now(UTC):%H:%M:%S.%f}"[:-3]
        done = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)
        with (self.logs / "commands.log").open("a") as file:
            file.write(f"{began} $ {shlex.join(words)}\n{done.stdout * log}{done.stderr}")
        if check and done.returncode:
            raise CannotMeasure(f"`{shlex.join(words[:3])}` failed: {done.stderr or done.stdout}")
        return done.stdout

    def get(self, *words: str) -> Object:
        return dict(json.loads(self.run("kubectl", "get", *words, "--output=json", log=False)))

    def create(self, objects: list[Object]) -> None:
        whole = {"apiVersion": "v1", "kind": "List", "items": objects}
        self.run("kubectl", "create", "--validate=false", "--filename=-", stdin=json.dumps(whole))

    def helm(self, verb: str, image: str, *more: str) -> str:
        """image: the value that names it."""
        values = (f"--values={each}" for each in self.options.values)
        words = (self.name, self.options.chart, *values, f"--set-string={image}", *more)
        return self.run("helm", verb, *words, log=verb != "template")

    def open(self, client_image: str) -> None:
        self.logs.mkdir(parents=True, exist_ok=True)
        (self.logs / "commands.log").write_text("")
        self.run("kubectl", "create", "namespace", self.name)
        self.create(_client(client_image, CLIENT_LIFE_STEPS * self.options.timeout))

    def pods(self) -> list[Object]:
        """Of the workload."""
        labels = self.get(self.workload)["spec"]["selector"].get("matchLabels", {})
        selector = ",".join(f"{key}={value}" for key, value in labels.items())
        found = self.get("pods", f"--selector={selector}")["items"]
        return [each for each in found if each["metadata"]["name"] != CLIENT]

    def settle(self) -> None:
        """Waits until the workload has rolled out, its old pods are gone, and it answers."""
        self.run("kubectl", "rollout", "status", self.workload, self.timeout)
        deadline = time.monotonic() + self.options.timeout
        while any("deletionTimestamp" in each["metadata"] for each in self.pods()):
            if time.monotonic() > deadline:
                raise CannotMeasure(f"an old pod of {self.workload} does not end")
            time.sleep(1)
        self.run("kubectl", "wait", f"pod/{CLIENT}", "--for=condition=Ready", self.timeout)
        with self.client("wait", self.options.timeout) as client:
            client.until(UP)

    @contextmanager
    def session(self, pod: str, container: str, *words: str) -> Iterator[Session]:
        command = ["kubectl", "exec", "--stdin", f"--namespace={self.name}", pod]
        command += [f"--container={container}", "--", *words]
        pipe = subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as process:
            limit = Timer(3 * self.options.timeout, process.kill)  # the load lasts several steps
            limit.start()
            try:
                yield Session(process)
            finally:
                limit.cancel()
                process.kill()

    @contextmanager
    def client(self, verb: str, number: int, post: Sequence[str] = ()) -> Iterator[Session]:
        """It gets the Service's address, so that no figure includes DNS. post: the path and body of
        another request than the usual one."""
        target = parse_target(self.options.url.replace(RELEASE, self.name), self.options.body)
        if post:
            target = replace(target, path=post[0], body=post[1])
        address = self.get(f"service/{target.host}")["spec"].get("clusterIP", "None")
        if address == "None":
            raise CannotMeasure(f"the Service {target.host} has no cluster IP: name one that has")
        words = ("python3", "-m", "bench.chart.client", verb, str(number))
        with self.session(CLIENT, CLIENT, *words) as session:
            session.send(json.dumps(asdict(replace(target, host=address))))
            yield session

    def save(self, file: str, *words: str) -> None:
        (self.logs / file).write_text(self.run(*words, check=False, log=False))

    def save_logs(self) -> None:
        """What explains a gap."""
        self.save("objects.yaml", "kubectl", "get", "pods,hotupgrades", "--output=yaml")
        self.save("events.txt", "kubectl", "get", "events", "--sort-by=.metadata.resourceVersion")
        for pod in self.get("pods")["items"]:
            name, status = pod["metadata"]["name"], pod["status"]
            every = (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ()))
            for each in every if name != CLIENT else ():
                logs = ("kubectl", "logs", name, each["name"], "--timestamps")
                self.save(f"{name}.{each['name']}.log", *logs)
                if each["restartCount"]:
                    self.save(f"{name}.{each['name']}.previous.log", *logs, "--previous")

    def remove(self) -> None:
        """Ends the pods at once, so that they do not slow down the next measurement."""
        self.run("helm", "uninstall", self.name, "--no-hooks", "--ignore-not-found", check=False)
        self.run("kubectl", "delete", "pods", "--all", "--now", "--wait=false", check=False)
        self.run("kubectl", "delete", "namespace", self.name, "--wait=false", check=False)
        self.run("kubectl", "wait", "pods", "--all", "--for=delete", "--timeout=10s", check=False)


def _client(image: str, seconds: int) -> list[Object]:
    """image: any with Python."""
    files = {Path(each).name: (ROOT / each).read_text() for each in CLIENT_FILES}
    items = [{"key": Path(each).name, "path": each} for each in CLIENT_FILES]
    container = {
        "name": CLIENT,
        "image": image,
        "command": ["python3", "-c", f"import time; time.sleep({seconds})"],
        "workingDir": "/code",
        "resources": {"requests": {"cpu": "100m"}},  # a client that waits for the CPU sees a gap
        "volumeMounts": [{"name": "code", "mountPath": "/code"}],
        "securityContext": {
            "runAsNonRoot": True,
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    }
    pod = {
        "containers": [container],
        "volumes": [{"name": "code", "configMap": {"name": CLIENT, "items": items}}],
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 0,
        "serviceAccountName": CLIENT,  # the default one of a new namespace may not exist yet
        "automountServiceAccountToken": False,
    }
    head = {"apiVersion": "v1", "metadata": {"name": CLIENT}}
    return [
        {**head, "kind": "ServiceAccount"},
        {**head, "kind": "ConfigMap", "data": files},
        {**head, "kind": "Pod", "spec": pod},
    ]
