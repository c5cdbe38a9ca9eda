"""The record of an injection, which the webhook writes on the pod as an annotation."""

import msgspec

from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.json_input import decode
from hotupgrade_api.resource import ANNOTATION_INJECTED
from hotupgrade_operator.objects.kube.resource import Object


def read_record(annotation: str) -> InjectionRecord:
    """Returns the default record if the pod has none, or somebody has damaged it."""
    try:
        return decode(annotation or "{}", InjectionRecord)
    except msgspec.DecodeError:
        return InjectionRecord()


def record_of(pod: Object) -> InjectionRecord:
    return read_record(annotations_of(pod).get(ANNOTATION_INJECTED, ""))


def with_record(pod: Object, record: InjectionRecord, annotations: dict[str, str]) -> Object:
    """Returns the pod with the record. `annotations` replaces all its other annotations."""
    note = {ANNOTATION_INJECTED: msgspec.json.encode(record).decode()}
    metadata = {**pod.get("metadata", {}), "annotations": {**annotations, **note}}
    return {**pod, "metadata": metadata}


def annotations_of(pod: Object) -> dict[str, str]:
    return pod.get("metadata", {}).get("annotations") or {}
