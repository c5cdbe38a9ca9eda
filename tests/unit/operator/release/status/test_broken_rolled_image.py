"""The only pod was replaced, and its image is broken."""

import msgspec
import pytest
from msgspec.structs import replace

from hotupgrade_api.handoff import Handoff, Overlap
from hotupgrade_kubectl.objects.hot_upgrade import HotUpgrade
from tests.worlds.followed_image import FOLLOWS
from tests.worlds.image_world import image_world


@pytest.mark.parametrize("came_hot", [False, True])
def test_it_is_not_called_stable_and_the_message_names_the_crash(came_hot):
    w = image_world(FOLLOWS, pods=1)
    w.settle(2)
    if came_hot:
        w.set_image("app:2")
        w.settle(8)
    w.apply(replace(w.seen.spec, handoff=Handoff(overlap=Overlap.NEVER)))
    w.roll_out("app:broken")
    w.reconcile()
    w.roll_one()
    w.stop_launcher(w.seen.pods[0].name, crash_looping=True)
    w.roll_one()
    w.settle(3)
    stored = {"metadata": {"name": "web"}, "spec": w.seen.spec, "status": w.seen.status}
    shown = msgspec.convert(msgspec.to_builtins(stored), HotUpgrade)
    assert shown.stable == w.seen.status.stable_name == ("2" if came_hot else "1")
    assert w.condition("Ready")[0] == "False"
    assert came_hot or "its app crashes at each start" in w.message("Ready")
