"""Renders the report about pools."""

from tests.conformance import measure, page, pool_clients, pools
from tests.conformance.catalogue import GRPCIO
from tests.conformance.pool_results import (
    GOAL_PERCENT,
    HTTP2_SEARCH_SECONDS,
    SETTLE_SECONDS,
    PoolResult,
    Route,
    Setting,
)

TEXT = f"""\
# Conformance: pools

`make conformance ONLY="--pools"` measures only this; names of servers may follow.
It last measured on {page.today_and_machine()}.

Three clients keep their connections to the server: nginx, Envoy, and Go's HTTP client ("direct").
Each sends {pool_clients.RATE} POSTs a second at random times, which the server answers after 50 ms.
The proxies do not retry. For `grpc`, server and client are {GRPCIO.what}, without a retry policy.

Each server gets {measure.UPGRADES} upgrades and {pools.ROLLBACKS} rollbacks. The promotion or the
rollback comes {pools.WINDOW_SECONDS} s after the flip, and there is no lame duck time. `Move` and
`Leave` are the values of `handoff.keptConnections`.

The cells show failed / all requests. "On the new version" counts the requests that began between
{SETTLE_SECONDS:.0f} s after a flip and the promotion or rollback. The goal of `Move` is that no
request fails, and that this share is at least {GOAL_PERCENT} %. "Load" is the machine's load
average at the end of the run, with all other work on it.
For `grpc`, both times are {HTTP2_SEARCH_SECONDS:.0f} s later, because GOAWAY waits for a pause.

Two things remain with `Move`:

- **Each kept connection carries one more request to the old version.** That lowers the share if a
  pool uses the connection late, or if the launcher reaches it late. On a busy machine it does: each
  stop of the process takes longer, and so does the pause after it.
- **A silent connection is closed in the end.** Until then, its next request goes to the serving
  process if its own one stops or has closed it. A request fails only if it crosses that last close,
  as at any idle timeout. For a client on the same host, the launcher puts it off for 5 s.

| server | nginx | Envoy | direct | on the new version | load | goal |
|---|---|---|---|---|---|---|
"""


def render(results: list[PoolResult]) -> str:
    return TEXT + "".join(f"{row(result)}\n" for result in results)


def row(result: PoolResult) -> str:
    new, total = result.on_new_version
    share = f"{1000 * new // total / 10} % of {total}" if total else "-"  # never rounded up
    goal = "**no**: " + "; ".join(result.shortfalls) if result.shortfalls else "met"
    if result.setting is Setting.LEAVE and not result.error:
        goal = "-"
    failed = [_failed(result, route) for route in Route]
    load = "-" if result.error else f"{result.load:.0f}"
    return page.table_row([_name(result.server, result.setting), *failed, share, load, goal])


def _name(server: str, setting: Setting) -> str:
    return f"`{server}`, {setting}"


def _failed(result: PoolResult, route: Route) -> str:
    if route not in result.orders:
        return "-"
    return f"{result.failures(route).total()} / {len(result.orders[route])}"
