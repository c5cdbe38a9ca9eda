"""The annotation with the `env` values that hot restarts have given a pod, for its backup.

The pod's spec keeps its first values. It is written at the end of the hold, from when on the
workload's controller takes the pod for current. Until then, a restored hold repeats the restart.
"""

import msgspec

from hotupgrade_api.json_input import decode_or
from hotupgrade_operator.objects.kube.resource import Object, annotations_of

ANNOTATION = "hotupgrade.io/running-env"


def read(pod: Object) -> dict[str, str]:
    """Returns {} if the annotation is missing or damaged."""
    return decode_or(annotations_of(pod).get(ANNOTATION, "{}"), dict[str, str], {})


def patch(pod: Object, env: dict[str, str]) -> Object | None:
    """Returns a merge patch that adds these values, or None if the pod has them already."""
    before = read(pod)
    notes = {ANNOTATION: msgspec.json.encode(before | env).decode()}
    return None if before | env == before else {"metadata": {"annotations": notes}}
