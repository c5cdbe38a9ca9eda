"""A second HotUpgrade for a workload only reports that, with the operator as a process."""

from hotupgrade_api.resource import LABEL_HELD, LABEL_NAME
from hotupgrade_demo.kinds import kind_of
from tests.functional.operator.operator_parts import Trouble, until
from tests.functional.operator.operator_process import operator
from tests.worlds.held_workloads import changed, deployment

REF = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
SPEC = {
    "workloadRef": REF,
    "artifact": {"source": {"oci": {}}},
    "networkPolicy": {"mode": "Manage"},
    "autoscaling": {"mode": "Hold"},
}
RIGHTS = dict.fromkeys(("FOLLOW_IMAGES", "INSPECT_IMAGES", "AUTOSCALING"), "true")
HOT_UPGRADES, DEPLOYMENTS = kind_of("hotupgrades"), kind_of("deployments")


class Writes(Trouble):
    """Records the kinds of objects that the operator writes in the namespace default."""

    kinds: frozenset[str] = frozenset()

    async def __call__(self, request, handler):
        is_real = request.method != "GET" and "dryRun" not in request.query
        if is_real and request.match_info.get("namespace") == "default":
            self.kinds |= {request.match_info["plural"]}
        return await super().__call__(request, handler)


def conditions(server, name):
    status = (server.get("hotupgrades", "default", name) or {}).get("status") or {}
    return {each["type"]: each for each in status.get("conditions", [])}


def reason(server, name):
    return conditions(server, name).get("Ready", {}).get("reason")


async def create(server, name, spec=SPEC):
    await server.put(HOT_UPGRADES, "default", {"metadata": {"name": name}, "spec": spec})


async def test_second_hot_upgrade_leaves_a_hold_alone_also_when_it_is_deleted(tmp_path):
    writes, held = Writes(), deployment("web:2", held=True, more={LABEL_NAME: "web"})
    async with operator(tmp_path, writes, **RIGHTS) as (found, _):
        server = found.server
        # The first one is for no workload here, so that every write would be the second one's.
        await create(server, "web", {"workloadRef": REF | {"name": "absent"}})
        await server.put(DEPLOYMENTS, "default", held)
        await create(server, "former")
        await until(lambda: reason(server, "former") == "OtherHotUpgrade")
        stalled = conditions(server, "former")["Stalled"]
        assert stalled["status"] == "True"
        assert "Deployment web belongs to the HotUpgrade web" in stalled["message"]

        await server.delete(HOT_UPGRADES, "default", "former")
        await create(server, "third")
        await until(lambda: reason(server, "third") == "OtherHotUpgrade")
        assert writes.kinds == {"hotupgrades", "events"}
        assert server.get("deployments", "default", "web")["metadata"]["labels"][LABEL_HELD]


async def test_label_of_the_template_decides_which_one_is_second(tmp_path):
    async with operator(tmp_path, **RIGHTS) as (found, _):
        server = found.server
        await create(server, "a")
        await create(server, "b")
        for first, second in ("ab", "ba"):
            made = changed(deployment("web:1", more={LABEL_NAME: first}), "spec", replicas=0)
            made["spec"]["selector"] = {"matchLabels": {"app": "web"}}
            await server.put(DEPLOYMENTS, "default", made)
            await until(lambda name=second: reason(server, name) == "OtherHotUpgrade")
            await until(lambda name=first: reason(server, name) not in (None, "OtherHotUpgrade"))
