"""Runs the operator as a process of its own."""

import asyncio
import os
import sys
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from hotupgrade_operator.runtime.settings import PREFIX


class Operator:
    """settings: without their prefix."""

    def __init__(self, kubeconfig: Path, settings: Mapping[str, str], log: Path) -> None:
        self._environment = {
            **os.environ,
            "KUBECONFIG": str(kubeconfig),
            "OPENSSL_CONF": os.devnull,  # OpenSSL's defaults, as in the image
        }
        self._environment |= {PREFIX + name: value for name, value in settings.items()}
        self._log = log
        self._process: asyncio.subprocess.Process | None = None

    async def start(self) -> None:
        command = (sys.executable, "-m", "hotupgrade_operator.main")
        with self._log.open("ab") as log:
            self._process = await asyncio.create_subprocess_exec(
                *command, env=self._environment, stdout=log, stderr=log
            )

    @property
    def pid(self) -> int:
        """Raises RuntimeError if it does not run."""
        if self._process is None or self._process.returncode is not None:
            raise RuntimeError(f"the operator has ended: {self._log.read_text()[-2000:]}")
        return self._process.pid

    async def kill(self) -> None:
        """Also if it does not run."""
        if self._process is not None:
            with suppress(ProcessLookupError):
                self._process.kill()
            await self._process.wait()
