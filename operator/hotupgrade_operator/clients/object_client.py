"""Sends requests for the objects of one kind to the API server.

The client library has a method for each request, but those take 35 MB of memory. They also refuse
fields that are newer than the library.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

import aiohttp
from kubernetes.aio import client

from hotupgrade_operator.clients.api_call import api_call, read_answer
from hotupgrade_operator.clients.api_error import ApiError
from hotupgrade_operator.kube.resource import Resource

JSON = "application/json"
JSON_PATCH = "application/json-patch+json"
MERGE_PATCH = "application/merge-patch+json"
MERGE_BY_NAME = "application/strategic-merge-patch+json"  # of containers and other named parts

# `api_call` limits the time. The library would start a second timer for each request.
NO_TIMEOUT = aiohttp.ClientTimeout()

Query = Mapping[str, str | int]
Body = Mapping[str, Any] | list[Any]


@dataclass(frozen=True)
class _Request:
    method: str
    path: str
    query: Query = field(default_factory=dict)
    body: Body | None = None
    accept: str = JSON
    content_type: str = JSON


class ObjectClient:
    """Every method raises ApiError. Those that do not say otherwise return the answer's body."""

    def __init__(self, api: client.ApiClient, resource: Resource) -> None:
        self._api = api
        self._resource = resource

    async def get(self, namespace: str, name: str) -> bytes | None:
        """None if it does not exist."""
        try:
            return await self._answer(_Request("GET", self._resource.path(namespace, name)))
        except ApiError as error:
            if error.not_found:
                return None
            raise

    async def get_subresource(
        self, namespace: str, name: str, subresource: str, query: Query
    ) -> bytes:
        path = self._resource.path(namespace, name, subresource)
        return await self._answer(_Request("GET", path, query, accept="*/*"))

    async def get_version(self) -> bytes:
        """That of the API server."""
        return await self._answer(_Request("GET", "/version"))

    async def list(self, namespace: str, query: Query | None = None, accept: str = JSON) -> bytes:
        """namespace: empty for all."""
        path = self._resource.path(namespace)
        return await self._answer(_Request("GET", path, query or {}, accept=accept))

    async def watch(
        self, namespace: str, query: Query, accept: str, seconds: float
    ) -> aiohttp.ClientResponse:
        """The answer of a watch, which goes on for up to so many seconds. namespace: empty for
        all."""
        request = _Request("GET", self._resource.path(namespace), query, accept=accept)
        return await self._send(request, aiohttp.ClientTimeout(total=seconds))

    async def create(self, namespace: str, body: Body) -> bytes:
        return await self._answer(_Request("POST", self._resource.path(namespace), body=body))

    async def replace(self, namespace: str, name: str, body: Body) -> bytes:
        return await self._answer(_Request("PUT", self._resource.path(namespace, name), body=body))

    async def patch(
        self,
        namespace: str,
        name: str,
        body: Body,
        content_type: str = MERGE_PATCH,
        subresource: str = "",
    ) -> bytes:
        names = (name, subresource) if subresource else (name,)
        path = self._resource.path(namespace, *names)
        return await self._answer(_Request("PATCH", path, body=body, content_type=content_type))

    async def delete(self, namespace: str, name: str, options: Body) -> bytes:
        """options: metav1.DeleteOptions."""
        path = self._resource.path(namespace, name)
        return await self._answer(_Request("DELETE", path, body=options))

    @api_call()
    async def _answer(self, request: _Request) -> bytes:
        return await read_answer(await self._send(request))

    async def _send(
        self, request: _Request, limit: aiohttp.ClientTimeout = NO_TIMEOUT
    ) -> aiohttp.ClientResponse:
        parts = await self._api.param_serialize(
            request.method,
            request.path,
            query_params=list(request.query.items()),
            header_params={"Accept": request.accept, "Content-Type": request.content_type},
            body=request.body,
            auth_settings=["BearerToken"],
        )
        answer = await self._api.call_api(*parts, _request_timeout=limit)
        response: aiohttp.ClientResponse = answer.response
        return response
