"""What the operator writes into an Event, and what it does when the API server refuses one."""

import pytest

from hotupgrade_operator.features.reporting.event_recorder import EventRecorder
from hotupgrade_operator.objects.hot_upgrade import Event
from tests.functional.operator.operator_parts import Trouble, embedded_api
from tests.worlds.world import NOW


@pytest.mark.parametrize("trouble", [Trouble(silent={"events"}), Trouble(denied={"events"})])
async def test_event_that_cannot_be_written_keeps_nobody(trouble: Trouble) -> None:
    async with embedded_api(trouble) as (server, api):
        await EventRecorder(api).record("app", "web", "u", Event("ProbeFailed", "DOWN"), NOW)
        assert server.all("events") == []


async def test_event_is_one_line_without_the_secrets_of_a_url() -> None:
    event = Event("FetchFailed", "https://me:s3cret@example.com/app?token=s3cret failed\nFORGED")
    async with embedded_api() as (server, api):
        await EventRecorder(api).record("app", "web", "u", event, NOW)
        (written,) = server.all("events")
    assert written["message"] == "https://example.com/app failed\\nFORGED"
