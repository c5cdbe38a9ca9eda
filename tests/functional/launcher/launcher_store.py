"""Writes a launcher's store without an agent."""

import hashlib
import json
from pathlib import Path
from typing import Any


def digest(file: Path) -> str:
    return hashlib.sha256(file.read_bytes()).hexdigest()


def commit(store: Path, program: Path, /, **record: Any) -> None:
    """Writes the store like the agent: the file by its digest, `current` a symlink to a record."""
    (store / "sha256").mkdir(parents=True)
    sha256 = digest(program)
    (store / "sha256" / sha256).write_bytes(program.read_bytes())
    (store / "sha256" / sha256).chmod(0o755)
    what = {"revision": "r2", "program": {"file": f"sha256/{sha256}", "sha256": sha256}, **record}
    (store / "r2.json").write_text(json.dumps(what))
    (store / "current").symlink_to("r2.json")
