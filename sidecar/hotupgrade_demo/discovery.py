"""The discovery API: tells clients such as kubectl which kinds there are. It also has the OpenAPI
v3 documents, which kubectl needs for `apply` and `explain`.

https://kubernetes.io/docs/concepts/overview/kubernetes-api/#openapi-interface-definition
"""

from typing import Any

from aiohttp import web

from hotupgrade_api import crd
from hotupgrade_demo.kinds import GROUP_VERSIONS, KINDS, Kind, group_version

VERBS = ["create", "delete", "get", "list", "patch", "update", "watch"]
Document = dict[str, Any]
SPECS = {
    each["spec"]["names"]["kind"]: each["spec"]
    for each in (crd.definition(), crd.template_definition())
}
ANY_OBJECT: Document = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}


def routes() -> list[web.RouteDef]:
    return [
        web.get("/version", _version),
        web.get("/api", _core_versions),
        web.get("/apis", _groups),
        web.get("/api/v1", _resources),
        web.get("/apis/{group}/{version}", _resources),
        web.get("/openapi/v3", _openapi_index),
        web.get("/openapi/v3/{path:.+}", _openapi_document),
    ]


async def _version(_: web.Request) -> web.Response:
    return web.json_response({"major": "1", "minor": "35", "gitVersion": "v1.35.0-demo"})


async def _core_versions(_: web.Request) -> web.Response:
    return web.json_response({"kind": "APIVersions", "versions": ["v1"]})


async def _groups(_: web.Request) -> web.Response:
    groups = []
    for each in GROUP_VERSIONS:
        if "/" in each:
            group, version = each.split("/")
            entry = {"groupVersion": each, "version": version}
            groups.append({"name": group, "versions": [entry], "preferredVersion": entry})
    return web.json_response({"kind": "APIGroupList", "apiVersion": "v1", "groups": groups})


async def _resources(request: web.Request) -> web.Response:
    wanted = group_version(request)
    resources = [
        entry for kind in KINDS if kind.group_version == wanted for entry in _entries(kind)
    ]
    return web.json_response(
        {"kind": "APIResourceList", "groupVersion": wanted, "resources": resources}
    )


def _entries(kind: Kind) -> list[dict[str, Any]]:
    entry = {
        "name": kind.plural,
        "singularName": kind.kind.lower(),
        "namespaced": kind.namespaced,
        "kind": kind.kind,
        "verbs": VERBS,
        "shortNames": list(kind.short),
    }
    status = {**entry, "name": f"{kind.plural}/status", "shortNames": []}
    return [entry, status] if kind.status else [entry]


async def _openapi_index(_: web.Request) -> web.Response:
    """The URL of the document for each group and version."""
    paths = ("api/v1" if at == "v1" else f"apis/{at}" for at in GROUP_VERSIONS)
    urls = {path: {"serverRelativeURL": f"/openapi/v3/{path}"} for path in paths}
    return web.json_response({"paths": urls})


async def _openapi_document(request: web.Request) -> web.Response:
    path = request.match_info["path"]
    wanted = path.removeprefix("apis/").removeprefix("api/")
    kinds = {kind.plural: kind.kind for kind in KINDS if kind.group_version == wanted}
    return web.json_response(_document(path, kinds))


def _document(path: str, kinds: dict[str, str]) -> Document:
    """One document. path: apis/GROUP/VERSION, or api/v1. kinds: by plural."""
    *_, group, version = path.split("/")
    group = "" if group == "api" else group
    paths, schemas = {}, {}
    for plural, kind in kinds.items():
        known = {"group": group, "version": version, "kind": kind}
        # This parameter tells kubectl that the server validates the fields.
        patch = {
            "parameters": [
                {"name": "fieldValidation", "in": "query", "schema": {"type": "string"}}
            ],
            "x-kubernetes-action": "patch",
            "x-kubernetes-group-version-kind": known,
            "responses": {},
        }
        paths[f"/{path}/namespaces/{{namespace}}/{plural}/{{name}}"] = {"patch": patch}
        schemas[f"{version}.{kind}"] = _schema(kind) | {"x-kubernetes-group-version-kind": [known]}
    return {
        "openapi": "3.0.0",
        "info": {"title": "hotupgrade demo", "version": version},
        "paths": paths,
        "components": {"schemas": schemas},
    }


def _schema(kind: str) -> Document:
    if kind not in SPECS:
        return ANY_OBJECT
    schema: Document = SPECS[kind]["versions"][0]["schema"]["openAPIV3Schema"]
    return schema
