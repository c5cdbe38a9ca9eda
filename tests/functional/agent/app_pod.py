"""A pod whose app is the tests' Go server."""

import urllib.request
from dataclasses import dataclass
from typing import Any

from tests.functional.agent.agent_process import Pod


@dataclass
class AppPod(Pod):
    app_port: int = 0

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.app_port}/"

    @property
    def health(self) -> dict[str, Any]:
        """A health check that the server passes if it is up."""
        return {
            "httpGet": {"path": "/health", "port": self.app_port},
            "expect": {"json": {"status": "UP"}},
            "periodSeconds": 0.1,
        }

    def is_holding(self) -> bool:
        return bool(self.status()["progress"]["state"] == "holding")


QUICK = {"readyTimeoutSeconds": 20, "rollbackWindowSeconds": 0, "drainSeconds": 5}


def serves(pod):
    def get(path):
        with urllib.request.urlopen(pod.url + path, timeout=10) as answer:
            return answer.read().decode().strip()

    return get(""), get("env?LEVEL"), get("env?MODE")
