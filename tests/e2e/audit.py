"""The operator's requests to the API server, from its audit log."""

import json
from dataclasses import dataclass

from tests.e2e.namespace import OPERATOR_USER, Namespace


@dataclass(frozen=True)
class Request:
    verb: str
    uri: str


def requests_of_operator(namespace: Namespace) -> list[Request]:
    """The requests about objects of this namespace, oldest first."""
    found = []
    *lines, _unfinished = namespace.cluster.layout.audit_log.read_text().split("\n")
    for line in lines:
        event = json.loads(line)
        where = event.get("objectRef", {}).get("namespace")
        if where == namespace.name and event["user"]["username"] == OPERATOR_USER:
            found.append(Request(event["verb"], event["requestURI"]))
    return found


def writes(namespace: Namespace) -> list[Request]:
    return [request for request in requests_of_operator(namespace) if request.verb != "get"]


def reads(namespace: Namespace) -> int:
    """How often the operator read a HotUpgrade: once for each reconcile."""
    return len(requests_of_operator(namespace)) - len(writes(namespace))
