"""A few fixed stories of the search in tests/stories."""

from tests.e2e.ledger import LedgerImages
from tests.stories.between import parse
from tests.stories.cluster_stage import ClusterStage
from tests.stories.judge import Verdict
from tests.stories.search import results

STORIES = (
    "StatefulSet 1 database Image: slow starting +0 release",
    "StatefulSet 1 database Path quota webhook: good starting +4 evict",
    "Deployment 1 migration Image: fails-once starting +0 kill-migration",
    "between StatefulSet 1 database Path, httpGet patient: late-dependency crash",
)


def test_fixed_stories_break_no_rule(cluster, operator, images):
    stories = {f"story-{place}": parse(text) for place, text in enumerate(STORIES)}
    every = results(ClusterStage(cluster, LedgerImages(images)), stories)
    failed = [result.log for result in every if result.verdict is not Verdict.PASSED]
    assert not failed, "\n".join(failed)
