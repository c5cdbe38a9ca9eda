"""Notices a new image whose program does not run, because a named version replaces it.

The image may be a rebuild of an old release, or a new release that its author expects to run. Only
the user knows which. So the status reports the image until the user edits spec.artifact, removes
it, or requests `retry`.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from msgspec.structs import replace

from hotupgrade_api.image_status import ImagePrograms
from hotupgrade_api.revision import program_of
from hotupgrade_api.sources import source_id
from hotupgrade_operator.release.model.wanted import Wanted

MAX_DIGESTS = 16  # pods are not trusted to keep the status small


@dataclass(frozen=True)
class _ReplacedProgram:
    """The program of one pod's image. `is_named` means that it is the same file as the named
    version."""

    image: str
    architecture: str
    digest: str
    is_named: bool


def next_programs(wanted: Wanted, *, is_new: bool) -> ImagePrograms:
    """Returns the next status.programs. `is_new` means that the release has only just begun, so the
    same apply may still change the image."""
    target, known = wanted.target, wanted.memory.programs
    if target.artifact is None or not target.is_named:
        return ImagePrograms()
    artifact = source_id(target.artifact)
    if is_new or known.artifact != artifact:
        return ImagePrograms(artifact=artifact)
    if not (found := [*_replaced_programs(wanted)]):
        return known
    # The same image has another file for each architecture.
    compared = {each.partition("/")[0] for each in known.digests}
    others = (e for e in found if e.architecture in compared and e.digest not in known.digests)
    ignored = min((each.image for each in others if not each.is_named), default="")
    # During a rollout, the pods do not show which image the user has meant.
    first = {each.digest for each in found if each.architecture not in compared}
    added = [] if wanted.seen.workload.rolling else sorted(first)
    return replace(known, digests=[*known.digests, *added][:MAX_DIGESTS], ignored=ignored)


def _replaced_programs(wanted: Wanted) -> Iterator[_ReplacedProgram]:
    """Another version may replace another file, so only pods with the target count."""
    program = program_of(wanted.target.revision)
    for pod in wanted.active_pods:
        launcher, base = pod.launcher, pod.agent.base if pod.agent else None
        if launcher and base and base.program and program_of(pod.revision) == program:
            own = {e.sha256 for e in launcher.generations if program_of(e.revision) == program}
            architecture = launcher.architecture[:16]
            digest = f"{architecture}/{base.program}"
            yield _ReplacedProgram(base.image, architecture, digest, is_named=base.program in own)
