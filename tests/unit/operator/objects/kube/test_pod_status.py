"""The API server sends null for a time that nobody has set."""

import msgspec

from hotupgrade_operator.objects.kube.pod_status import ready_since
from hotupgrade_operator.objects.pod import Pod


def test_pod_with_times_that_are_not_set_is_read() -> None:
    status = {
        "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": None}],
        "containerStatuses": [{"name": "web", "state": {"running": {"startedAt": None}}}],
        "ephemeralContainerStatuses": [
            {"name": "a", "state": {"terminated": {"finishedAt": None}}}
        ],
    }
    pod = msgspec.convert({"metadata": {"name": "web"}, "status": status}, Pod)
    assert pod.ready
    assert ready_since(pod.status.conditions) == pod.status.container_statuses[0].started_at == ""
