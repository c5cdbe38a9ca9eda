"""The cluster autoscaler takes a node away though its pods have volumes of ours."""

import pytest

from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.resource import ANNOTATION_INJECTED
from hotupgrade_operator.admission.injection.inject import inject, not_injected
from tests.worlds.admitted_pods import Pod, pod, what

SAFE = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"


def keeps_its_node(found: Pod) -> bool:
    """As the autoscaler judges it: HasBlockingLocalStorage in its utils/drain."""
    safe = found["metadata"].get("annotations", {}).get(SAFE, "").split(",")
    on_disk = [v for v in found["spec"]["volumes"] if "emptyDir" in v]
    on_disk = [v for v in on_disk if v["emptyDir"].get("medium") != "Memory"]
    return any(v["name"] not in safe for v in on_disk)


@pytest.mark.parametrize("own", [None, "cache", "cache,scratch"])
def test_volumes_of_ours_keep_no_pod_on_its_node_and_the_users_own_word_stays(
    own: str | None,
) -> None:
    before = pod()
    before["spec"]["volumes"] = [{"name": "cache", "emptyDir": {}}]
    if own is not None:
        before["metadata"]["annotations"] = {SAFE: own}
    after = inject(before, what())
    assert keeps_its_node(after) is (own is None)
    assert (own or "") in after["metadata"]["annotations"][SAFE]
    again = not_injected(after, InjectionRecord(refused="why"))
    del again["metadata"]["annotations"][ANNOTATION_INJECTED]
    assert again["metadata"]["annotations"].get(SAFE) == own
