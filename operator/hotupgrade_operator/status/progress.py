"""How far an upgrade is, as one line of text."""

import msgspec

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.revision import restart_of
from hotupgrade_operator.analysis import metric_status
from hotupgrade_operator.model.version_name import version_name
from hotupgrade_operator.model.wanted import Wanted
from hotupgrade_operator.rollout.plan import Plan


def progress_text(wanted: Wanted, after: HotUpgradeStatus, plan: Plan) -> str:
    target = version_name(plan.target.revision, plan.target.version, after)
    pods = f"{after.updated_pods} of {after.pods} pods run {target}"
    if after.stable_revision == after.update_revision:
        return pods
    if restart_of(plan.target.revision) and after.restart.cause:
        pods += f"; a restart for {after.restart.cause}"
    return pods + _step(wanted, after) + _analysis(after)


def _step(wanted: Wanted, after: HotUpgradeStatus) -> str:
    steps, index = wanted.spec.strategy.steps, after.current_step_index
    if after.going_back:
        return "; it was stable before, so all pods get it at once"
    if not steps:
        return "; rollback window" if after.window_started_at else ""
    if index >= len(steps):
        return "; all steps are done" + (", rollback window" if after.window_started_at else "")
    text = msgspec.json.encode(steps[index]).decode()
    return f"; step {index + 1} of {len(steps)}: {text}"


def _analysis(after: HotUpgradeStatus) -> str:
    if not after.analysis:
        return ""
    result = metric_status.result(after.analysis)
    return f"; analysis {result.phase.value}: {result.message}"
