"""Names that users, manifests and stored data contain, and HTTP routes."""

import dataclasses
import inspect
import re
from collections.abc import Iterator

from hotupgrade_agent import store
from hotupgrade_agent.server import server
from hotupgrade_api import launcher_messages, pod_layout, request, resource, store_records
from hotupgrade_operator.admission import webhook
from hotupgrade_operator.clients.certs.certificates import Identity
from hotupgrade_operator.features.routes import original_weights
from tests.functional.launcher_process import ROOT


def lines() -> Iterator[str]:
    yield f"resource apiVersion {resource.GROUP}/{resource.API_VERSION}"
    yield f"resource names {resource.KIND} {resource.PLURAL} {resource.SHORT_NAME}"
    yield f"message line at most {launcher_messages.MAX_LINE}"
    yield f"name {original_weights.ANNOTATION}"
    yield from _constants()
    yield from (f"request {verb.value}" for verb in request.Verb)
    yield from (f"name of the operator's Secret {key}" for key in _secret_keys())
    alerts = (ROOT / "charts/hotupgrade/monitoring/alerts.yaml").read_text()
    yield from (f"alert {name}" for name in re.findall(r"- alert: (\w+)", alerts))
    yield from _routes()


def _constants() -> Iterator[str]:
    """Labels, annotations, containers, volumes, files and ports are constants of these modules."""
    for module in (resource, pod_layout, store_records, store):
        for name, value in vars(module).items():
            if name.isupper() and isinstance(value, str):
                yield f"name {value}"
            elif name.isupper() and isinstance(value, int):
                yield f"number {name} {value}"


def _secret_keys() -> Iterator[str]:
    """The keys of the Secret that has the operator's certificates."""
    fields = (field.name for field in dataclasses.fields(Identity))
    yield from Identity(**dict.fromkeys(fields, b"PEM")).secret_data()


def _routes() -> Iterator[str]:
    for verb, path in re.findall(r'\.(get|put|post)\(\s*"(/[^"]*)"', inspect.getsource(server)):
        yield f"route of agent {verb.upper()} {path}"
    yield f"route of operator POST {webhook.PATH}"
    yield from (f"route of operator GET {path}" for path in ("/healthz", "/readyz", "/metrics"))
