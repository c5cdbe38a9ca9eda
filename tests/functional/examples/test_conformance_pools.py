"""A sample of the pools of `make conformance`, with the proxies that the tests have anyway."""

import sysconfig
from dataclasses import dataclass, replace
from pathlib import Path

from tests.conformance.catalogue import CATALOGUE
from tests.conformance.pool_clients import PROXIES
from tests.conformance.pool_results import Route, Setting
from tests.conformance.pools import measure_pools
from tests.third_party.installed import installed


@dataclass(frozen=True)
class Installed:
    """A pin that downloads nothing."""

    folder: Path
    what: str = "installed"

    def get(self) -> Path:
        return self.folder


def test_no_post_through_nginx_or_envoy_fails_in_a_rollback_and_an_upgrade() -> None:
    folders = {
        Route.NGINX: Path(installed("nginx")).resolve().parents[2],
        Route.ENVOY: Path(sysconfig.get_path("platlib")),
    }
    through = {route: replace(PROXIES[route], pin=Installed(at)) for route, at in folders.items()}
    go = next(server for server in CATALOGUE if server.name == "go")

    result = measure_pools(go, Setting.MOVE, through, ("rollback", "promote"))

    assert result.error == ""
    for route in Route:
        assert result.failures(route) == {}, route
        assert "v3" in {order.version for order in result.orders[route]}, route
