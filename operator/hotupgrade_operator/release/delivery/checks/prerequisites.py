"""Names what a workload and its HotUpgrade still lack for a hot upgrade, with the YAML to add.

Otherwise a user would learn of each missing item only after fixing the one before. The warnings of
an apply and the condition Ready name all of them together.
"""

from collections.abc import Iterator

from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.model.causes import CauseId
from hotupgrade_operator.release.model.delivery import CheckResults
from hotupgrade_operator.release.model.wanted import Wanted


def missing_for_launcher(
    name: str, spec: HotUpgradeSpec, workload: Workload, *, inspects_images: bool
) -> Iterator[str]:
    """Yields why the workload's new pods would get no launcher. `name` is the HotUpgrade's."""
    if not workload.containers or workload.is_of_pod:
        return
    ref, app = spec.workload_ref, workload.app(spec.container)
    if workload.spec.template.metadata.labels.get(LABEL_NAME) != name:
        yield (
            f"the pods of {ref.kind} {ref.name} lack a label: add `{LABEL_NAME}: {name}` to its "
            "spec.template.metadata.labels"
        )
    if not (app.name or spec.container):
        yield (
            f"{ref.kind} {ref.name} has several containers: add `container: NAME` to the "
            "HotUpgrade's spec"
        )
    candidates = (app,) if app.name else workload.containers
    if not (inspects_images or spec.command or any(each.command for each in candidates)):
        yield (
            "Kubernetes does not show the image's ENTRYPOINT: add it as `command: [/PROGRAM]` to "
            "the app's container, or to the HotUpgrade's spec"
        )


def missing_for_overlap(found: CheckResults) -> Iterator[str]:
    """Yields nothing for an app that stops first."""
    yield from (e.message for e in found.obstacles if e.finding.id == CauseId.OVERLAP_MISSING)


def why_no_launcher(wanted: Wanted) -> list[str]:
    """Returns the result of `missing_for_launcher` in a reconcile."""
    seen, inspects = wanted.seen, wanted.images.enabled
    return [*missing_for_launcher(seen.name, wanted.spec, seen.workload, inspects_images=inspects)]
