"""The preflight checks of a workload: the obstacles to its next release, and the warnings."""

from hotupgrade_api.resource_status import PreflightFinding, PreflightLevel
from hotupgrade_operator.delivery.way import Delivery, Facts, Finding
from hotupgrade_operator.model.preflight_check import PreflightCheck

PASSED = {
    PreflightCheck.PROBES: "every probe can ask the new process",
    PreflightCheck.PRE_STOP_HOOKS: "no preStop hook depends on a process",
    PreflightCheck.SHARED_VOLUMES: "no volume is for one process at a time",
    PreflightCheck.PORTS: "every port can be handed over",
}


def template_findings(facts: Facts, found: Delivery) -> list[PreflightFinding]:
    levels = ((PreflightLevel.BLOCK, found.obstacles), (PreflightLevel.WARN, found.warnings))
    findings = [
        _finding(each.check, level, each.finding)
        for level, of_level in levels
        for each in of_level
        if each.check is not None
    ]
    if not facts.app.name:
        return findings  # nothing of the container was checked
    reported = {each.check for each in findings}
    return findings + [
        _finding(check, PreflightLevel.PASSED, Finding("", text))
        for check, text in PASSED.items()
        if check not in reported
    ]


def _finding(check: PreflightCheck, level: PreflightLevel, found: Finding) -> PreflightFinding:
    return PreflightFinding(check=check, level=level.value, field=found.field, message=found.advice)
