"""A few fixed seeds of the search in tests/stories."""

from tests.e2e.ledger import LedgerImages
from tests.stories.between import of_seed
from tests.stories.judge import Verdict
from tests.stories.player import Stage
from tests.stories.search import results

SEEDS = {
    "28": "StatefulSet 1 database Image: slow starting +0 release",
    "30": "StatefulSet 1 database Path quota webhook: good starting +4 evict",
    "38": "Deployment 1 migration Image: fails-once starting +0 kill-migration",
    "b738": "between StatefulSet 1 database Path, httpGet patient: late-dependency crash",
}


def test_stories_of_fixed_seeds_break_no_rule(cluster, operator, images):
    assert {seed: str(of_seed(seed)) for seed in SEEDS} == SEEDS, "the generator has changed"
    stories = {f"seed-{seed}": of_seed(seed) for seed in SEEDS}
    every = results(Stage(cluster, LedgerImages(images)), stories)
    failed = [result.log for result in every if result.verdict is not Verdict.PASSED]
    assert not failed, "\n".join(failed)
