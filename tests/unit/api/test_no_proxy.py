"""What the API server is asked by: a proxy, or directly."""

import pytest

from hotupgrade_api.no_proxy import connect_directly, covers


@pytest.mark.parametrize(
    ("no_proxy", "host", "expected"),
    [
        ("10.0.0.0/8", "10.96.0.1", True),
        ("localhost, 10.96.0.0/12 ,.svc", "10.96.0.1", True),
        ("10.1.2.3/8", "10.96.0.1", True),
        ("fd00::/8", "fd00::1", True),
        ("10.0.0.0/8", "192.0.2.1", False),
        ("10.0.0.0/8", "fd00::1", False),
        ("10.0.0.0/8", "kubernetes.default.svc", False),
        ("10.0.0.0/99,example.com/8", "10.96.0.1", False),
        ("", "10.96.0.1", False),
    ],
)
def test_a_network_covers_its_addresses(no_proxy: str, host: str, expected: bool) -> None:
    assert covers(no_proxy, host) is expected


def test_the_host_is_added_to_the_list_that_clients_read() -> None:
    environment = {"NO_PROXY": ".svc,10.0.0.0/8"}
    connect_directly(environment, "https://10.96.0.1:443")
    assert environment["no_proxy"] == ".svc,10.0.0.0/8,10.96.0.1"


def test_a_host_that_no_network_covers_is_left_to_the_proxy() -> None:
    environment = {"no_proxy": "10.0.0.0/8"}
    connect_directly(environment, "https://api.example.com")
    assert environment == {"no_proxy": "10.0.0.0/8"}
