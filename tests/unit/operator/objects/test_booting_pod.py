"""Mode Manage opens the egress of a new pod only while it may fetch its first version."""

import msgspec
import pytest

from hotupgrade_api.resource import LABEL_REVISION
from hotupgrade_operator.objects.pod import Pod


@pytest.mark.parametrize(
    ("phase", "beside", "labels", "booting"),
    [
        ("Pending", "log", {}, True),
        ("Running", "log", {}, False),
        ("Running", "istio-proxy", {}, True),
        ("Running", "istio-proxy", {LABEL_REVISION: "r1"}, False),
    ],
)
def test_pod_with_a_late_proxy_boots_until_its_agent_reports(phase, beside, labels, booting):
    raw = {
        "metadata": {"labels": labels},
        "spec": {"containers": [{"name": "web"}, {"name": beside}]},
        "status": {"phase": phase, "podIP": "10.0.0.1"},
    }
    assert msgspec.convert(raw, Pod).booting == booting
