"""Tests which answers of the API server are cached, and for how long."""

from hotupgrade_operator.clients.api import watched_answers
from hotupgrade_operator.clients.api.watched_answers import Answer, WatchedAnswers

WEB = ("shop", "web")
ONE, TWO = frozenset({"one"}), frozenset({"one", "two"})


class Api:
    """An object that has a version, and counts the requests for it."""

    def __init__(self) -> None:
        self.version = 1
        self.requests = 0
        self.watching = True
        self.answers = WatchedAnswers[int](lambda _: self.watching)

    async def read(self, pods: frozenset[str] = ONE, size: int = 1) -> int:
        async def request() -> Answer[int]:
            self.requests += 1
            return Answer(self.version, size)

        return await self.answers.get(WEB, pods, request)


async def test_answer_holds_until_a_change_is_reported() -> None:
    api = Api()
    assert [await api.read(), await api.read()] == [1, 1]
    assert api.requests == 1
    api.version = 2
    api.answers.forget(WEB)
    assert await api.read() == 2


async def test_every_read_is_a_request_without_a_watch() -> None:
    api = Api()
    await api.read()
    api.watching, api.version = False, 2
    assert await api.read() == 2


async def test_answer_from_before_a_pod_is_not_compared_with_it() -> None:
    api = Api()
    await api.read(ONE)
    api.version = 2
    assert await api.read(TWO) == 2
    assert await api.read(ONE) == 2
    assert api.requests == 2


async def test_answer_is_not_kept_if_a_change_was_reported_meanwhile() -> None:
    api = Api()

    async def overtaken() -> Answer[int]:
        api.answers.forget(WEB)
        return Answer(api.version, 1)

    assert await api.answers.get(WEB, ONE, overtaken) == 1
    api.version = 2
    assert await api.read() == 2


async def test_failed_request_leaves_nothing_behind() -> None:
    api = Api()

    async def fails() -> Answer[int]:
        raise TimeoutError

    for _ in range(2):
        try:
            await api.answers.get(WEB, ONE, fails)
        except TimeoutError:
            api.requests += 1
    assert api.requests == 2
    assert await api.read() == 1


async def test_large_answers_are_not_kept() -> None:
    api = Api()
    for _ in range(2):
        await api.read(size=watched_answers.MAX_BYTES + 1)
    assert api.requests == 2
    await api.read(size=watched_answers.MAX_BYTES)
    api.answers.forget(WEB)  # makes room again
    await api.read(size=watched_answers.MAX_BYTES)
    await api.read()
    assert api.requests == 4


async def test_answer_to_a_write_replaces_only_a_known_one() -> None:
    api = Api()
    api.answers.replace(WEB, Answer(5, 1))
    assert api.answers.find(WEB) is None
    await api.read()
    api.answers.replace(WEB, Answer(5, 1))
    assert await api.read() == 5
