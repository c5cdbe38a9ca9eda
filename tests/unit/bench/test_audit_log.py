"""The requests of the operator, as the benchmark of many pods counts them."""

import json
from pathlib import Path

from bench.fleet.audit_log import AuditLog


def line(verb: str, plural: str, stage: str = "ResponseComplete") -> str:
    return json.dumps({"verb": verb, "stage": stage, "objectRef": {"resource": plural}}) + "\n"


def test_requests_are_counted_once(tmp_path: Path) -> None:
    file = tmp_path / "audit.log"
    log = AuditLog(file)
    assert not log.requests()
    unfinished = line("patch", "pods")
    file.write_text(
        line("list", "pods") + line("watch", "pods", "ResponseStarted") + unfinished[:9]
    )
    assert log.requests() == {"GET pods": 1, "watch pods": 1}
    with file.open("a") as more:
        more.write(unfinished[9:] + line("watch", "pods"))
    assert log.requests() == {"GET pods": 1, "watch pods": 1, "PATCH pods": 1}
