"""The annotation with the `env` values that hot restarts have given a pod, for its backup.

The pod's spec keeps its first values. It is written at the end of the hold, from when on the
workload's controller takes the pod for current. Until then, a restored hold repeats the restart.

The webhook gives a restored pod these values. One that it has missed is recognized by OWNER, the
UID of the pod that got them. That is there only while they differ from the spec.
"""

import msgspec

from hotupgrade_api.json_input import decode_or
from hotupgrade_operator.objects.kube.resource import Object, annotations_of
from hotupgrade_operator.objects.template_settings import TemplateSettings

ANNOTATION = "hotupgrade.io/running-env"
OWNER = "hotupgrade.io/running-env-of"


def read(pod: Object) -> dict[str, str]:
    """Returns {} if the annotation is missing or damaged."""
    return decode_or(annotations_of(pod).get(ANNOTATION, "{}"), dict[str, str], {})


def patch(pod: Object, container: str, env: dict[str, str]) -> Object | None:
    """Returns a merge patch that adds these values, or None if the pod has them already."""
    before = read(pod)
    after = before | env
    if after == before:
        return None
    owner = pod["metadata"].get("uid")
    if before.keys() - env.keys():  # a restored pod may still lack these
        owner = annotations_of(pod).get(OWNER, owner)
    is_in_spec = TemplateSettings(after).found_in(pod, container).env == after
    notes = {ANNOTATION: msgspec.json.encode(after).decode(), OWNER: None if is_in_spec else owner}
    return {"metadata": {"annotations": notes}}
