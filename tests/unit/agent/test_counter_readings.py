"""What the agent reports from its readings, with the scrapes as the seam."""

import pytest

from hotupgrade_agent.counters.connections import Connection, Snapshot
from hotupgrade_agent.counters.page import Reading, RequestCounter
from hotupgrade_agent.counters.reader import Reader
from hotupgrade_agent.counters.scrape import ScrapeFailure
from hotupgrade_api.health import Health, HttpGet
from hotupgrade_api.launcher_status import (
    LauncherStatus,
    Mode,
    ProcessGeneration,
    ProcessState,
    SocketStatus,
    UpgradeState,
    UpgradeStatus,
)
from hotupgrade_api.request_counts import (
    Counts,
    MetricsEndpoint,
    MetricsSearch,
    NoCounts,
    RequestProtocol,
)

ABSENT = ScrapeFailure("answers 404", has_metrics=False)
SIDECAR = MetricsEndpoint(port=15090, path="/stats/prometheus")
NOTHING = Snapshot()
HTTP, GRPC = RequestProtocol


def counts(requests, errors=0):
    return Counts(requests=requests, errors=errors)


class Pod:
    def __init__(self, sidecar=None, mode=Mode.TRANSPARENT, probes=()):
        search = MetricsSearch(endpoints=[MetricsEndpoint(port=9090)], sidecar=sidecar)
        self.reader = Reader("u", search, probes, "", self.scrape, connections=self)
        self.mode, self.now = mode, 0.0

    async def scrape(self, wanted):
        answer = self.answers[wanted.process.number if wanted.process else 0]
        answer = answer() if callable(answer) else answer
        is_counts = isinstance(answer, Counts)
        return Reading((RequestCounter("requests", HTTP, answer),)) if is_counts else answer

    def snapshot(self, _ports):
        return self.seen

    def close(self):
        pass

    async def read(self, weight, old=ABSENT, new=ABSENT, sidecar=ABSENT, look=NOTHING, accepted=0):
        self.seen = look
        self.answers, self.now = (sidecar, old, new), self.now + 1
        generations = [
            ProcessGeneration(
                number=number,
                state=ProcessState.SERVING,
                weight=share,
                started_at=number,
                accepted=accepted,
                sockets=[SocketStatus(address="[::]:9090")],
            )
            for number, share in ((1, 100 - weight), (2, weight))
        ]
        upgrade = UpgradeStatus(id="u", state=UpgradeState.SHIFTED, generation=2, replaces=1)
        status = LauncherStatus(
            sequence=1, mode=self.mode, generations=generations, upgrade=upgrade
        )
        await self.reader.read(status, lambda: self.now)
        return self.reader.report("pod", "revision", self.now)


async def test_errors_before_the_switch_do_not_count_for_the_new_process():
    pod = Pod()
    assert (await pod.read(0, old=counts(400, 2))).new is None
    await pod.read(20, old=counts(410, 2), new=counts(5, 5))
    found = await pod.read(20, old=counts(490, 3), new=counts(25, 12))
    assert (found.baseline, found.recent) == (counts(410, 2), counts(10))
    assert (found.old, found.new, found.since) == (counts(80, 1), counts(20, 7), 2)
    assert (found.source, found.missing) == ("requests at :9090/metrics", None)


async def test_series_that_begin_after_the_switch_count_from_0():
    pod = Pod()
    found = await pod.read(100, old=counts(9), new=Reading())
    assert (found.new, found.missing) == (None, NoCounts.NO_COUNTERS)
    assert (await pod.read(100, new=counts(4, 4))).new == counts(4, 4)


async def test_failed_reading_keeps_the_counts_and_is_tried_again():
    pod = Pod()
    await pod.read(100, old=counts(9), new=counts(0))
    await pod.read(100, new=counts(3, 1))
    for _ in range(5):
        found = await pod.read(100, new=ScrapeFailure("answers 500"))
        assert (found.new, found.missing) == (counts(3, 1), NoCounts.UNREADABLE)
    assert (await pod.read(100, new=counts(8, 1))).missing is None


async def test_place_without_metrics_is_asked_once():
    pod = Pod()
    for _ in range(3):
        found = await pod.read(0)
    assert (found.missing, found.message) == (NoCounts.NO_METRICS, ":9090/metrics answers 404")
    assert pod.reader.scrapes == 4, "it, and three usual paths"


async def test_counters_of_workers_are_not_used():
    pod = Pod()
    for each in (counts(0), counts(30, 9), counts(12), counts(50, 20)):
        found = await pod.read(100, old=counts(9), new=each)
    assert (found.new, found.baseline, found.missing) == (None, None, NoCounts.MIXED)


async def test_nothing_is_read_in_mode_signal():
    pod = Pod(mode=Mode.SIGNAL)
    assert (await pod.read(100, counts(1), counts(1))).missing is NoCounts.MIXED
    assert pod.reader.scrapes == 0


async def test_sidecar_counts_only_since_all_requests_have_moved():
    pod = Pod(SIDECAR)
    await pod.read(0, sidecar=counts(1000, 10))
    await pod.read(50, sidecar=counts(1010, 10))
    found = await pod.read(50, sidecar=counts(1100, 30))
    assert (found.new, found.old, found.missing) == (None, None, NoCounts.MIXED)
    await pod.read(100, sidecar=counts(1200, 50))
    found = await pod.read(100, sidecar=counts(1240, 58))
    assert (found.baseline, found.new) == (counts(1000, 10), counts(40, 8))


@pytest.mark.parametrize(("of_app", "uncounted"), [(0, 20), (20, 0), (18, 0)])
async def test_errors_that_only_the_sidecar_counts_are_added(of_app, uncounted):
    pod = Pod(SIDECAR)
    await pod.read(0, old=counts(500), sidecar=counts(900, 9))
    await pod.read(100, old=counts(500), new=counts(0), sidecar=counts(900, 9))
    found = await pod.read(100, new=counts(20 + of_app, of_app), sidecar=counts(940, 29))
    assert (found.baseline, found.uncounted) == (counts(500), uncounted)
    assert found.new == counts(20 + of_app + uncounted, of_app + uncounted)
    assert found.usual == (counts(900, 9) if uncounted else None)


async def test_shared_counters_count_only_since_all_requests_have_moved():
    pod = Pod()
    await pod.read(0, old=counts(200))
    for each in (counts(210, 2), counts(300, 20)):
        found = await pod.read(20, old=each, new=each)
    assert (found.baseline, found.new, found.missing) == (counts(200), None, NoCounts.MIXED)
    await pod.read(100, old=counts(310, 22), new=counts(310, 22))
    found = await pod.read(100, new=counts(350, 62))
    assert (found.baseline, found.old, found.new) == (counts(200), None, counts(40, 40))


async def test_protocol_that_only_one_process_counts_is_left_out():
    def both(requests):
        http = RequestCounter("requests", HTTP, counts(requests, requests // 2))
        return Reading((http, RequestCounter("calls", GRPC, counts(requests))))

    adds, drops = Pod(), Pod()
    await adds.read(100, old=counts(100), new=both(0))
    assert (await adds.read(100, new=both(10))).new == counts(10, 5)
    await drops.read(100, old=both(100), new=counts(0))
    assert (await drops.read(100, new=counts(10, 5))).usual == counts(100, 50)


@pytest.mark.parametrize("are_counted", [True, False])
async def test_scrapes_are_no_requests_also_if_no_label_shows_them(are_counted):
    pod, requests = Pod(), 0

    def page():
        nonlocal requests
        requests += are_counted
        return counts(requests)

    for _ in range(11):
        found = await pod.read(100, old=counts(500), new=page)
        requests += 2
    assert found.new == counts(20)


@pytest.mark.parametrize(("before_switch", "probes"), [(2, 20), (0, 0)])
async def test_requests_may_be_probes_if_the_process_has_counted_some_before(before_switch, probes):
    pod = Pod(probes=[Health(http_get=HttpGet(port=9090, path="/ready"))])
    for second in range(11):
        found = await pod.read(100, old=counts(500), new=counts(before_switch + 3 * second))
    assert (found.new, found.probes) == (counts(30), probes)


def connection(sent=0, received=0, acknowledged=0, size=90, segments=(1, 0), abandoned=False):
    """Returns a function of the cookie. `sent` and `received` are so many milliseconds ago."""
    fields = (sent, received, acknowledged, size, *segments, abandoned)
    return lambda cookie: Connection(9090, cookie, *fields)


DROPPED, HANGING = connection(), connection(6000, 6000, abandoned=True)
SLOW, ENDLESS = connection(6000, 6000), connection(30_000, 30_000)
ABANDONED = connection(0, 2000, segments=(1, 1))
LONG_POLL = connection(9000, 9000, 500, 400, (4, 3))
HARMLESS = {
    "check of the port": connection(9000, 9000, size=1, segments=(0, 0)),
    "idle connection of a load balancer": connection(9000, 9000, 500, segments=(1, 1)),
    "WebSocket or stream of gRPC": connection(9000, 6000, 130, 400, (30, 1)),
    "check that resets after the answer": connection(segments=(1, 1)),
}


async def after_five_seconds(
    still_open=(), closed=(), before=NOTHING, counted=0, accepted=0, wait=6
):
    """After the wait, each second has ten connections of each kind, and so many requests."""
    pod = Pod()
    await pod.read(0, old=counts(500), look=before)
    await pod.read(100, old=counts(600), new=Reading())
    pod.now += wait
    for second in range(1, 6):
        cookies = range(10 * second, 10 * second + 10)
        look = Snapshot(
            *(tuple(e(n) for e in some for n in cookies) for some in (still_open, closed))
        )
        new = counts(counted * second) if counted else Reading()
        found = await pod.read(100, new=new, look=look, accepted=accepted * second)
    return found


@pytest.mark.parametrize(
    "seen", [{"closed": [DROPPED]}, {"closed": [ABANDONED]}, {"still_open": [HANGING]}]
)
@pytest.mark.parametrize("counted", [0, 10])
async def test_connections_without_an_answer_are_errors(seen, counted):
    found = await after_five_seconds(**seen, counted=counted)
    assert (found.new, found.uncounted) == (counts(50 + 5 * counted, 50), 50)


@pytest.mark.parametrize(("kind", "fails"), [(SLOW, False), (ENDLESS, True)])
async def test_request_whose_client_still_waits_fails_only_after_half_a_minute(kind, fails):
    assert bool((await after_five_seconds([kind], wait=30)).uncounted) is fails


@pytest.mark.parametrize("kind", HARMLESS)
async def test_other_connections_are_no_errors_although_nothing_is_counted(kind):
    found = await after_five_seconds([HARMLESS[kind]], [HARMLESS[kind]])
    assert (found.new, found.uncounted, found.doubt) == (None, 0, "")


@pytest.mark.parametrize(
    "seen",
    [
        {"still_open": [HANGING], "before": Snapshot(open=(LONG_POLL(1),))},
        {"still_open": [HANGING], "before": Snapshot(open=(SLOW(1),))},
        {"closed": [DROPPED], "before": Snapshot(closed=(DROPPED(1),))},
        {"closed": [DROPPED], "counted": 1000},
        {"closed": [connection(0, 20_000, segments=(1, 1))]},  # from before the switch
    ],
)
async def test_connections_without_an_answer_are_no_errors_if_they_are_usual_few_or_old(seen):
    assert (await after_five_seconds(**seen)).uncounted == 0


async def test_version_that_answers_and_counts_nothing_is_only_doubted():
    found = await after_five_seconds(accepted=30)
    assert (found.new, found.doubt.partition(":")[0]) == (None, "has stopped counting")


async def test_connections_before_a_late_first_reading_raise_no_doubt():
    pod = Pod()
    await pod.read(0, old=counts(500))
    found = await pod.read(100, old=counts(600), new=counts(200), accepted=200)
    assert (found.new, found.doubt) == (counts(0), "")
