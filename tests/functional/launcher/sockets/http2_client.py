"""http2_client.py LIBRARY PORT PAUSE WORKERS: POSTs on one connection, and prints each result."""

import asyncio
import sys

import httpx
from grpclib.client import Channel
from grpclib.const import Cardinality
from grpclib.encoding.base import CodecBase

SECONDS = 180


class Unchanged(CodecBase):
    __content_subtype__ = "proto"

    def encode(self, message, _):
        return message

    decode = encode


async def main(library, port, pause, workers):
    client = httpx.AsyncClient(http1=False, http2=True, trust_env=False, timeout=SECONDS)
    channel = Channel("127.0.0.1", int(port), codec=Unchanged())

    async def version():
        if library == "httpx":
            return (await client.post(f"http://127.0.0.1:{port}", content="x")).headers["version"]
        async with channel.request("/a/b", Cardinality.UNARY_UNARY, bytes, bytes) as stream:
            await stream.send_message(b"x", end=True)
            await stream.recv_message()
        return stream.initial_metadata["version"]

    async with asyncio.timeout(SECONDS):
        while True:
            calls = (version() for _ in range(int(workers)))
            for result in await asyncio.gather(*calls, return_exceptions=True):
                print(result if isinstance(result, str) else f"failed: {result!r}", flush=True)
            await asyncio.sleep(float(pause))


asyncio.run(main(*sys.argv[1:]))
