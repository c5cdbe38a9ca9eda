"""A plugin for `pytest --collect-only` that builds Istio if a selected test needs it. A cluster
reaches no package registry, so that must happen before it starts."""

import pytest

from tests.cluster import istio


def needs_istio(test: pytest.Function) -> bool:
    return "route_crds" in test.fixturenames  # the fixtures `mesh` and `sidecars` use it too


def pytest_collection_finish(session: pytest.Session) -> None:
    if any(map(needs_istio, session.items)):
        istio.build_all()
