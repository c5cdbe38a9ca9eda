"""A release whose postStart hook waits for the test. Meanwhile the test calls the new process."""

import re
import subprocess
import threading
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager

from tests.cluster.layout import NODE_ADDRESS
from tests.e2e.http_endpoint import Endpoint
from tests.e2e.manifests import PORT
from tests.e2e.namespace import Namespace
from tests.e2e.pod import Pod
from tests.functional.kubectl.plugin import PLUGIN

CHECK = ["/app/server", "check"]
MOST_SECONDS = 300


class Hook:
    """The hook calls a server of the test, which answers as the attributes say."""

    def __init__(self, namespace: Namespace) -> None:
        self.calls, self.failures = 0, 0
        self.may_end = threading.Event()
        self.may_end.set()
        endpoint = Endpoint(self._answer, address=(NODE_ADDRESS, 0))
        namespace.at_end.callback(endpoint.close)
        namespace.at_end.callback(self.may_end.set)
        self.lifecycle = {"postStart": {"exec": {"command": [*CHECK, endpoint.url]}}}

    def _answer(self, _: str) -> str:
        self.calls += 1
        self.may_end.wait(MOST_SECONDS)
        if self.failures:
            self.failures -= 1
            raise ConnectionAbortedError("the test makes this hook fail")
        return "done"


@contextmanager
def only_own_callers(namespace: Namespace, pod: Pod, hook: Hook, version: str) -> Iterator[None]:
    """The block begins a release under load. The hook ends once the pod's own callers have reached
    the new process, and no client has."""
    calls = hook.calls
    hook.may_end.clear()
    yield
    namespace.until("the hook runs", lambda: hook.calls > calls)
    ask = [*CHECK, f"http://127.0.0.1:{PORT}/"]
    where = ["--namespace", namespace.name, pod.name]
    exec_ = ["kubectl", "exec", *where, "--container", "web", "--", *ask]
    # The kubelet may not have reported the new container yet.
    namespace.until("exec works", lambda: not subprocess.call(exec_, timeout=MOST_SECONDS))
    exec_ = [PLUGIN, "--namespace", namespace.name, "exec", "web", "--", *ask]
    subprocess.run(exec_, check=True, timeout=MOST_SECONDS)
    with _forwarded(where) as url:
        assert _get(url) == f"{version}\n"
        assert 'http_requests_total{code="200"} 3\n' in _get(f"{url}/metrics")
    hook.may_end.set()


@contextmanager
def _forwarded(where: list[str]) -> Iterator[str]:
    words = ["kubectl", "port-forward", "--address", "127.0.0.1", *where, f":{PORT}"]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as forward:
        try:
            assert forward.stdout
            found = re.search(r"127\.0\.0\.1:\d+", forward.stdout.readline())
            assert found
            yield f"http://{found[0]}"
        finally:
            forward.kill()


def _get(url: str) -> str:
    with urllib.request.urlopen(url, timeout=MOST_SECONDS) as answer:
        return str(answer.read().decode())
