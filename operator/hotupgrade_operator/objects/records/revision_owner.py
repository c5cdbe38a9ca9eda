"""The annotation with the UID of the pod for which the revision label was written.

A restored pod has the labels of its backup, and another UID. Unless the webhook has answered, its
label may name a program that it does not start. Releases up to 0.3.0 wrote no such annotation.
"""

from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.revision import program_of

ANNOTATION = "hotupgrade.io/revision-of"


def is_first_program(label: str, record: InjectionRecord) -> bool:
    """Returns whether a pod with this record and an empty store starts the label's program."""
    return program_of(label) in ("", record.revision)
