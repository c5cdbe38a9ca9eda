"""The goal for pools, and their section of the page."""

from tests.conformance import pool_page
from tests.conformance.pool_results import Order, PoolResult, Route, Setting, Window


def result(*orders: Order, server: str = "go", setting: Setting = Setting.MOVE) -> PoolResult:
    return PoolResult(server, setting, {Route.ENVOY: orders}, [Window("v2", 10, 12)])


def test_share_counts_from_a_second_after_the_flip_until_the_end_of_the_window() -> None:
    orders = Order(10.9, "v1"), Order(11, "v1"), Order(11.5, "v2"), Order(12, "v2")
    assert result(*orders).on_new_version == (1, 2)


def test_goal_allows_one_request_in_a_hundred_on_the_old_version() -> None:
    assert result(Order(11, "v1"), *[Order(11, "v2")] * 99).shortfalls == []
    assert result(Order(11, "v1"), *[Order(11, "v2")] * 98).shortfalls == ["under 99 %"]


def test_one_failure_at_any_time_misses_the_goal() -> None:
    seen = result(Order(11, "v2"), Order(30, error="status 503"))
    assert pool_page.row(seen) == (
        "| `go`, Move | - | 1 / 2 | - | 100.0 % of 1 | 0 | **no**: Envoy: 1 status 503 |"
    )


def test_goal_is_not_met_without_requests() -> None:
    assert result().shortfalls == ["Envoy: no request", "under 99 %"]


def test_share_is_not_rounded_up() -> None:
    assert "| 66.6 % of 3 |" in pool_page.row(result(Order(11, "v1"), *[Order(11, "v2")] * 2))


def test_server_that_cannot_be_measured_has_a_row() -> None:
    seen = PoolResult("go", Setting.LEAVE, error="cannot measure: x")
    assert pool_page.row(seen) == "| `go`, Leave | - | - | - | - | - | **no**: cannot measure: x |"


def test_report_has_a_row_for_each_result() -> None:
    results = [result(), result(setting=Setting.LEAVE), result(server="nginx")]
    assert pool_page.render(results).splitlines()[-3:] == [pool_page.row(each) for each in results]
