"""The comparison of requests, with the real operator, agents, launchers and plugin."""

import asyncio
import hashlib
import re
import sys
from contextlib import asynccontextmanager

import pytest
from aiohttp import ClientSession

from hotupgrade_api.resource import ANNOTATION_REQUEST
from hotupgrade_demo import build
from hotupgrade_demo.app import LEDGER
from hotupgrade_demo.cluster import DemoCluster
from hotupgrade_demo.load import Load, request
from hotupgrade_demo.manifests import NAME, hot_upgrade
from hotupgrade_demo.pods import NAMESPACE
from tests.functional.demo.program_behind_url import quiet
from tests.functional.network.raw_server import answer, serving

RATES = r"failed \d+ of \d+ requests \([\d.]+ %\); v\d failed \d+ of \d+ \("
PROGRAM = """\
import itertools, os, sys, time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from prometheus_client import Histogram, generate_latest

numbers = itertools.count(1)
seconds = Histogram("http_request_duration_seconds", "", ["code"], buckets=[0.05, 0.1, 1])

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        code, body, began = 200, b'{{"status": "UP"}}', time.monotonic()
        if self.path == "/metrics":
            body = generate_latest()
        elif self.path == "/":
            time.sleep({delay})
            fails = next(numbers) % {fails_every} == 0 or os.path.exists({outage!r})
            code, body = 500 if fails else 200, {version!r}.encode()
            seconds.labels(code).observe(time.monotonic() - began)
        self.send_response(code)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass

ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
"""


class App:
    """Every version fails all requests while the file `outage` exists."""

    def __init__(self, cluster, name):
        self.cluster, self.name, self.outage = cluster, name, cluster.folder / "outage"
        self.files, self.url, self.spec = {}, "", {}

    def serve(self, head):
        return answer(self.files[head.split(b" ")[1].decode().lstrip("/")])

    async def release(self, version, window=600, fails_every=10**9, delay=0, **fields):
        text = PROGRAM.format(
            version=version, fails_every=fails_every, delay=delay, outage=str(self.outage)
        )
        self.files[version] = text.encode()
        self.spec = spec = hot_upgrade(self.cluster.ports, self.name)
        spec["artifact"] = {
            "version": version,
            "source": {"http": {"url": f"{self.url}/{version}"}},
            "sha256": hashlib.sha256(self.files[version]).hexdigest(),
            "replaces": "server.py",
        }
        spec["handoff"]["rollbackWindowSeconds"] = window
        spec["handoff"] |= fields.pop("handoff", {})
        spec |= {"strategy": {}} | fields
        await self.cluster.put(spec)

    @property
    def pods(self):
        return [pod for pod in self.cluster.pods if pod.hot_upgrade == self.name]

    @property
    def status(self):
        return self.cluster.api.get("hotupgrades", NAMESPACE, self.name)["status"]

    async def until_ready(self, status, reason=""):
        """Returns the message."""
        ready = self.cluster.ready
        await self.cluster.until(f"Ready {status}", lambda: ready(status, reason, self.name))
        message = self.cluster.condition("Ready", self.name)["message"]
        print(message)
        return message

    async def until_rolled_back(self):
        message = await self.until_ready("False", "AnalysisFailed")
        await self.cluster.until("the rollback", lambda: self.status["phase"] == "Aborted")
        return message

    async def versions(self):
        return {await request(pod.address, pod.app_port) for pod in self.pods}

    async def plugin_status(self):
        command = ("-m", "hotupgrade_kubectl.main", "status", self.name)
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, *command, "--kubeconfig", self.cluster.kubeconfig),
            stdout=asyncio.subprocess.PIPE,
        )
        return " ".join((await process.communicate())[0].decode().split())

    async def web_page(self):
        origin, _, token = (await self.cluster.start_dashboard()).partition("/#token=")
        async with ClientSession(origin, headers={"Authorization": f"Bearer {token}"}) as session:
            return await (await session.get(f"/api/hotupgrades/default/{self.name}")).text()


@asynccontextmanager
async def app_with_users(folder, name=NAME):
    """Its version v2 is stable, and has answered some hundred requests."""
    cluster = DemoCluster(folder, build.launcher())
    app = App(cluster, name)
    try:
        await cluster.start(quiet)
        if name != NAME:
            await cluster.deploy(f"{name}:v1", 1)
        async with serving(app.serve) as server:
            app.url = server.url
            await app.release("v2", window=1)
            await app.until_ready("True")
            addresses = [(pod.address, pod.app_port) for pod in app.pods]
            load = Load(addresses * (3 // len(addresses)), pause_seconds=0.04)
            load.start()
            try:
                await cluster.until("a baseline", lambda: load.versions["v2"] > 200)
                yield app
            finally:
                await load.stop()
    finally:
        await cluster.stop()


@pytest.mark.long
async def test_errors_at_a_weight_and_latency_roll_back_and_the_rates_are_shown(tmp_path):
    async with app_with_users(tmp_path) as app:
        steps = [{"setWeight": 50}, {"pause": {}}]
        await app.release("v3", fails_every=3, strategy={"steps": steps})
        assert re.search(f"v3 {RATES}", await app.until_rolled_back())
        assert await app.versions() == {"v2"}

        process = {"measures": ["Latency"], "warmUpSeconds": 1}
        analysis = {"metrics": [{"name": "slow", "provider": {"process": process}}]}
        await app.release("v4", delay=0.15, analysis=analysis)
        assert "v4 took more than 0.1 s for " in await app.until_rolled_back()
        assert await app.versions() == {"v2"}

        await app.release("v5")
        await app.cluster.until("the rates", lambda: "v5 failed 0" in str(app.status["errors"]))
        assert re.search(f"errors: v5 {RATES}", await app.plugin_status())
        assert re.search(f"Failed requests.*Watched.*v5 {RATES}", await app.web_page())


@pytest.mark.long
async def test_message_says_that_the_previous_version_fails_as_often_after_the_rollback(tmp_path):
    """Only spec.health names the port of the metrics, and no upgrade is under way by then."""
    async with app_with_users(tmp_path) as app:
        await app.release("v3")
        await app.cluster.until("the window", lambda: app.status["windowStartedAt"])
        await app.cluster.until("the rates", lambda: "v3 failed 0" in str(app.status["errors"]))
        app.outage.touch()
        await app.until_rolled_back()
        await app.cluster.until("the next reading", lambda: app.status["errors"]["afterRollback"])
        assert "again with `kubectl hotupgrade retry web" in await app.until_ready("False")


@pytest.mark.long
async def test_version_that_cannot_go_back_halts_for_its_errors_until_it_is_promoted(tmp_path):
    async with app_with_users(tmp_path, LEDGER) as app:
        await app.release("v3", window=20, fails_every=3, handoff={"goBack": "Never"})
        message = await app.until_ready("False", "AnalysisFailed")
        assert re.search(f"v3 {RATES}", message) and "kubectl hotupgrade promote" in message
        assert app.cluster.condition("Halted", LEDGER)["status"] == "True"
        await app.cluster.put(app.spec, {ANNOTATION_REQUEST: "promote/1"})
        assert (await app.until_ready("True")).startswith("1 of 1 pods run v3")
        assert "promoted all the same" in await app.plugin_status()
