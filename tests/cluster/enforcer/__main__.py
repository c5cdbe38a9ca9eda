"""`python -m tests.cluster.enforcer KUBECONFIG`: enforces the NetworkPolicies of the API server."""

import json
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

from tests.cluster.api import Api, ApiUnreachable
from tests.cluster.enforcer.ruleset import ruleset
from tests.cluster.enforcer.state import state

PODS = "/api/v1/pods"
NAMESPACES = "/api/v1/namespaces"
POLICIES = "/apis/networking.k8s.io/v1/networkpolicies"
WATCH_SECONDS = 300
PAUSE_SECONDS = 0.5  # before the next request after a failed one

Known = dict[str, dict[str, Any]]  # the objects, by the API path and then by their UID


def follow(api: Api, path: str, known: Known, changed: threading.Event) -> None:
    """Keeps known[path] up to date, and sets `changed` at each change."""
    while True:
        try:
            listed = api.get(path)
            known[path] = objects = {each["metadata"]["uid"]: each for each in listed["items"]}
            changed.set()
            since = listed["metadata"]["resourceVersion"]
            watch = f"{path}?watch=1&resourceVersion={since}&timeoutSeconds={WATCH_SECONDS}"
            for event in map(json.loads, api.lines(watch, WATCH_SECONDS + 30)):
                if event["type"] == "DELETED":
                    del objects[event["object"]["metadata"]["uid"]]
                elif event["type"] != "ERROR":  # the server ends the watch after that one
                    objects[event["object"]["metadata"]["uid"]] = event["object"]
                changed.set()
        except ApiUnreachable as error:
            print(error, file=sys.stderr, flush=True)
            time.sleep(PAUSE_SECONDS)


def enforce(api: Api) -> None:
    changed, applied, paths = threading.Event(), "", (PODS, NAMESPACES, POLICIES)
    known: Known = {path: {} for path in paths}
    for path in paths:
        threading.Thread(target=follow, args=(api, path, known, changed), daemon=True).start()
    while True:
        changed.wait()
        changed.clear()
        pods, namespaces, policies = (list(known[path].values()) for path in paths)
        wanted = ruleset(state(pods, namespaces, policies))
        if wanted != applied:
            subprocess.run(["nft", "--file", "-"], input=wanted, text=True, check=True)
            applied = wanted
            print(wanted, flush=True)


if __name__ == "__main__":
    enforce(Api(Path(sys.argv[1])))
