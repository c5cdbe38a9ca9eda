"""Makes a pod with a twin unready at once when its liveness probe has restarted the app.

The gate takes over the period and the thresholds of the readiness probe, so that one failure of its
command is enough. The launcher's package `pace` says why.
"""

import copy

from hotupgrade_api import pod_layout as layout
from hotupgrade_operator.admission.injection import probe_gate
from hotupgrade_operator.admission.injection.twin_probes import (
    DELAY,
    LIVENESS,
    MAX_INT32,
    READINESS,
    REMOTE,
    command_of,
)
from hotupgrade_operator.objects.kube.resource import Object
from hotupgrade_operator.objects.records.injection_record import record_of


def with_paced_readiness(pod: Object) -> Object:
    """Call this after all gates were added. `without_gate` undoes it."""
    record = record_of(pod)
    if not record.probes:  # it has no twin, or a plain pod would be ready after a restart, too
        return pod
    spec = copy.deepcopy(pod["spec"])
    named = {each["name"]: each for each in (*spec["containers"], *spec["initContainers"])}
    agent = named[layout.AGENT_CONTAINER]
    if not (named[record.container].get(LIVENESS) and probe_gate.can_gate(agent)):
        return pod
    if command_of(agent[READINESS])[: len(REMOTE)] in ([], REMOTE):
        probe_gate.put_gate(named, agent, READINESS)
    probe = agent[READINESS]
    times = {key: probe.get(key) or default for key, default in probe_gate.PACED.items()}
    delay, (period, *thresholds) = probe.get(DELAY) or 0, times.values()
    pace = probe_gate.as_json({"socket": layout.SOCKET_PATH, DELAY: delay, **times})
    command_of(probe).insert(probe_gate.AFTER_KIND + 1, probe_gate.PACE_OPTION + pace)
    longest = delay + (max(thresholds) + 1) * (period + probe["timeoutSeconds"])
    probe |= dict.fromkeys(times, 1) | {"timeoutSeconds": min(longest, MAX_INT32)}
    return {**pod, "spec": spec}
