from xml.etree import ElementTree

from bench.release_picture import BARS, Connection, Gap, longest_gap, median_release, picture


def release(stop: float, seconds: float, *, waits: bool) -> list[Connection]:
    """Eight connections a second, from 20 s before the server stops until 20 s after."""
    found = []
    for began in (stop + each / 8 for each in range(-160, 160)):
        if not stop < began < stop + seconds:
            found.append(Connection(began, began))
        elif waits:
            found.append(Connection(began, stop + seconds))
        else:
            found.append(Connection(began, began, "refused"))
    return found


def bars(panel: ElementTree.Element, kind: str) -> list[tuple[float, float]]:
    found = panel.iterfind(f"{{*}}rect[@class='{kind}']")
    return [(float(each.attrib["x"]), float(each.attrib["height"])) for each in found]


def test_refusal_is_no_answer() -> None:
    assert longest_gap(release(100, 2, waits=False)) == Gap(100, 2)


def test_median_release_is_chosen_and_not_the_best() -> None:
    releases = [release(100, seconds, waits=True) for seconds in (3, 1, 2)]
    assert median_release(releases) is releases[2]


def test_panels_show_failures_and_waits_on_one_time_axis() -> None:
    runs = {"<plain>": release(100, 2, waits=False), "hot": release(500, 0.625, waits=True)}
    plain, hot = ElementTree.fromstring(picture("A & B", runs)).iterfind("{*}g")

    assert {"<plain>", "no answer for 2.00 s; failed connections: 15"} <= {*plain.itertext()}
    assert (len(bars(plain, "failed")), len(bars(hot, "failed"))) == (15, 0)
    assert len(bars(hot, "answered")) == 33  # from -1 s to 3 s
    waited = bars(hot, "answered")[9:13]
    assert [height / BARS for _, height in waited] == [1, 0.75, 0.5, 0.25]
    assert [x for x, _ in waited] == [x for x, _ in bars(plain, "failed")[:4]]


def test_long_outage_keeps_the_longest_wait_and_marks_the_end_of_a_short_release() -> None:
    outage = [Connection(each / 40, each / 40, "refused") for each in range(1, 1600)]
    slow = [Connection(0, 0), *outage, Connection(40, 40), Connection(41, 41)]
    runs = {"plain": slow, "hot": release(500, 0.625, waits=True)}
    plain, hot = ElementTree.fromstring(picture("A", runs)).iterfind("{*}g")

    assert "no answer for 40.00 s; failed connections: 1599" in {*plain.itertext()}
    assert 200 < len(bars(plain, "failed")) < 300
    assert max(height for _, height in bars(hot, "answered")) == BARS
    assert ["the release has ended" in {*each.itertext()} for each in (plain, hot)] == [False, True]
