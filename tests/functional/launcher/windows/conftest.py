import pytest

from tests.functional.launcher.windows import wine as prefix
from tests.functional.launcher.windows.launcher import Shop


@pytest.fixture(scope="module")
def wine(tmp_path_factory):
    with prefix.running(tmp_path_factory.mktemp("wine")) as running:
        yield running


@pytest.fixture
def new_shop(wine, tmp_path):
    """Makes a Shop. At the end it is killed, and its log is printed."""
    made = []

    def make(*arguments, **options):
        made.append(Shop(wine, tmp_path, *arguments, **options))
        return made[-1]

    yield make
    for shop in made:
        print(shop.log.read_text() if shop.log.exists() else "")
        shop.kill()
