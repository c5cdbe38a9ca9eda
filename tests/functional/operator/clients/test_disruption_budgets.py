"""Which PodDisruptionBudgets count for some pods, against a server that lists them."""

from contextlib import asynccontextmanager

from aiohttp import web

from hotupgrade_operator.clients.kinds.disruption_budgets import DisruptionBudgets
from tests.functional.operator.operator_parts import Trouble, embedded_api

WEB = [{"app": "web", "team": "a"}]


def budget(name, **labels):
    spec, status = {"selector": {"matchLabels": labels}}, {"disruptionsAllowed": 1}
    return {"metadata": {"name": name}, "spec": spec, "status": status}


@asynccontextmanager
async def serving(*items):
    class Lists(Trouble):
        async def __call__(self, request, handler):
            assert request.path == "/apis/policy/v1/namespaces/shop/poddisruptionbudgets"
            return web.json_response({"items": items})

    async with embedded_api(Lists()) as (_, api):
        yield DisruptionBudgets(api)


async def test_shared_budget_allows_a_disruption_to_one_hot_upgrade_at_a_time():
    async with serving(budget("team", team="a"), budget("db", app="db")) as budgets:
        found = [await budgets.reserve(("shop", name), WEB) for name in ("web", "api", "web")]
    assert [[each.allowed for each in one] for one in found] == [[1], [0], [1]]
    assert "PodDisruptionBudget team" in found[1][0].refusal


async def test_no_pod_may_go_down_if_the_budgets_cannot_be_read():
    async with embedded_api(Trouble(roles=set())) as (_, api):
        (found,) = await DisruptionBudgets(api).reserve(("shop", "web"), WEB)
    assert (found.allowed, found.counts(WEB[0], ready=False)) == (0, True)
    assert "cannot read the PodDisruptionBudgets: 403" in found.refusal
