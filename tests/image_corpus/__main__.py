"""`python -m tests.image_corpus [--scope Image] [APP...]`: tries the cases, and writes a report.

With names, it tries only the apps whose names start like this. Outside of the
tests' cluster it only builds the images, because the cluster reaches no package registry.
Exit status: 0 if every case ends as it must, else 1.
"""

import argparse
import os
import sys
from concurrent.futures import ThreadPoolExecutor

from hotupgrade_api.artifact import OciScope
from tests.cluster.layout import DATA_VARIABLE
from tests.e2e.namespace import Namespace
from tests.e2e.registry import Registry
from tests.e2e.release import operator_and_registry
from tests.image_corpus.cases import CASES, WHOLE_CASES, Case
from tests.image_corpus.trial import try_case
from tests.reports import write_report

HEAD = "| app | the release changes | it comes by | the status says | as a new pod |\n"
WHOLE_AT_ONCE = 3  # such a case mostly waits for the kubelet


def main(names: list[str], scope: OciScope) -> int:
    whole = scope is OciScope.IMAGE
    cases = WHOLE_CASES if whole else CASES
    starts = tuple(name.lower() for name in names) or ""
    chosen = [case for case in cases if case.app.lower().startswith(starts)]
    if not chosen:
        known = ", ".join(dict.fromkeys(case.app for case in cases))
        print(f"cannot try {' '.join(names)}: must be one of {known}", file=sys.stderr)
        return 2
    if DATA_VARIABLE not in os.environ:
        for case in chosen:
            case.images()
        return 0
    with (
        operator_and_registry() as (cluster, images),
        ThreadPoolExecutor(WHOLE_AT_ONCE if whole else 1) as pool,
    ):
        trials = [
            pool.submit(_try, case, Namespace(cluster, f"case-{n}"), images, scope)
            for n, case in enumerate(chosen)
        ]
        results = [trial.result() for trial in trials]
    table = HEAD + "|---|---|---|---|---|\n" + "".join(row for row, _ in results)
    print(f"written to {write_report('whole-images' if whole else 'image-layouts', table)}")
    right = sum(is_right for _, is_right in results)
    print(f"{right} of {len(results)} cases ended as they must")
    return 0 if right == len(results) else 1


def _try(case: Case, namespace: Namespace, images: Registry, scope: OciScope) -> tuple[str, bool]:
    """Its row, and whether it has ended as it must."""
    namespace.cluster.create_namespace(namespace.name, {})
    try:
        outcome = try_case(case, namespace, images, scope)
    except (AssertionError, TimeoutError, OSError) as error:
        problem, cells = str(error), ["-", "-", "**no**"]
    else:
        problem = outcome.problem(case)
        cells = [
            "hot upgrade" if outcome.hot else "rolling update",
            f"`{case.says if case.says and case.says in outcome.ready else outcome.ready}`",
            "yes" if outcome.answers == {outcome.fresh} and not outcome.differences else "**no**",
        ]
    namespace.cluster.delete_namespace(namespace.name)
    print(f"{case.app}, {case.release}: {problem or cells[0]}", flush=True)
    return f"| {' | '.join([case.app, case.release, *cells])} |\n", not problem


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="python -m tests.image_corpus")
    parser.add_argument("--scope", choices=list(map(str, OciScope)), default=OciScope.PATH)
    parser.add_argument("apps", nargs="*", metavar="APP")
    arguments = parser.parse_args()
    sys.exit(main(arguments.apps, OciScope(arguments.scope)))
