"""The real operator holds an autoscaler, is killed, and the next one restores it."""

from pathlib import Path

from hotupgrade_demo import build
from hotupgrade_demo.kinds import kind_of
from hotupgrade_demo.manifests import NAME, hot_upgrade
from hotupgrade_demo.pods import NAMESPACE
from hotupgrade_demo.scenario import Scenario
from tests.functional.demo.program_behind_url import quiet
from tests.worlds.autoscaled_world import Object, scaled, scales

SETTINGS = {"AUTOSCALING": "true"}


async def test_autoscaler_of_a_hot_upgrade_that_is_deleted_while_no_operator_runs(
    tmp_path: Path,
) -> None:
    scenario = Scenario(tmp_path, build.launcher(), SETTINGS)

    def autoscaler() -> Object:
        found = scenario.api.get("scaledobjects", NAMESPACE, NAME)
        assert found is not None
        return found

    try:
        await scenario.start(quiet)
        made = scaled(NAME)
        made["spec"]["scaleTargetRef"]["name"] = NAME
        await scenario.api.put(kind_of("scaledobjects"), NAMESPACE, made)
        spec = hot_upgrade(scenario.ports)
        spec["autoscaling"] = {"mode": "Hold"}
        spec["strategy"]["steps"] = [{"setPods": 1}, {"pause": {}}]
        await scenario.put(spec)
        await scenario.until("the HotUpgrade is ready", lambda: scenario.ready("True"))
        assert scales(autoscaler())
        scenario.images.build("web:v2")
        await scenario.set_image("web:v2")
        await scenario.until("it is held", lambda: not scales(autoscaler()))
        await scenario.kill_operator()
        await scenario.api.delete(kind_of("hotupgrades"), NAMESPACE, NAME)
        await scenario.start_operator()
        await scenario.until("it is restored", lambda: scales(autoscaler()))
        assert not autoscaler()["metadata"].get("labels")
        assert not autoscaler()["metadata"].get("annotations")
    finally:
        await scenario.stop()
