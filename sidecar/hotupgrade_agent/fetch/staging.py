"""Stages an artifact: fetches it onto the store and verifies its digest."""

import asyncio
import os
from pathlib import Path, PurePosixPath

from hotupgrade_agent.fetch.download import Download
from hotupgrade_agent.fetch.file_fetch import fetch
from hotupgrade_agent.fetch.folder_digest import program_digest
from hotupgrade_agent.fetch.image_copy import stage_copy
from hotupgrade_agent.fetch.location import File, file_for, locate
from hotupgrade_agent.fetch.outbound import DIRECT, Outbound
from hotupgrade_agent.fetch.recorded_program import recorded_program
from hotupgrade_agent.fetch.retry import RetryPolicy
from hotupgrade_agent.fetch.size_limit import SizeLimit
from hotupgrade_agent.store import Store
from hotupgrade_agent.upgrade.failure import Failed, reason_not_staged
from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.artifact import ARCHIVES, Artifact
from hotupgrade_api.launcher_commands import Program


async def stage(
    artifact: Artifact, store: Store, retries: RetryPolicy, outbound: Outbound = DIRECT
) -> Program:
    """The verified file or folder, as a path relative to the store's root, and what it replaces.
    What is already on the store is not fetched again.

    Raises Failed: FetchFailed, ArtifactTooLarge, StoreFull, DigestMismatch, NotHotCapable or
    Unsupported.
    """
    if fields := unsupported(artifact):
        raise Failed(
            FailureReason.UNSUPPORTED, f"cannot fetch: this agent does not know {', '.join(fields)}"
        )
    name = PurePosixPath(artifact.replaces).name or "program"
    if artifact.source is not None and artifact.source.oci is not None:
        return await stage_copy(artifact, artifact.source.oci, store, name, retries.image_seconds)
    wanted = file_for(artifact, os.uname().machine)
    if artifact.signature is not None:  # also if it is staged: maybe the spec required none before
        await _check_signature(artifact, wanted, store, retries, outbound)
    is_archive = artifact.format in ARCHIVES
    if is_archive and (program := await asyncio.to_thread(recorded_program, artifact, store)):
        return program
    sha256 = wanted.sha256
    target = store.blob(sha256, name)
    if not (target.exists() and await asyncio.to_thread(program_digest, target) == sha256):
        location = locate(wanted.source, artifact.secret_ref, outbound)
        partial = store.partial(sha256)
        limit = SizeLimit(artifact.size_limit_bytes, store.room_bytes())
        try:
            await fetch(Download(location.url, partial, limit, location.outbound), sha256, retries)
            if is_archive:
                return await _unpacked(partial, artifact, store)
            await asyncio.to_thread(store.add, partial, target)
        except OSError as error:
            why = f"cannot stage {location.shown}: {error}"
            raise Failed(reason_not_staged(error), why) from error
        finally:
            partial.unlink(missing_ok=True)
    file = str(target.relative_to(store.root))
    return Program(file=file, sha256=sha256, replaces=artifact.replaces)


async def _unpacked(archive: Path, artifact: Artifact, store: Store) -> Program:
    # Imported here: most artifacts are files.
    from hotupgrade_agent.fetch.folder_staging import stage_folder  # noqa: PLC0415

    wanted = True
    try:
        return await asyncio.to_thread(
            stage_folder, archive, artifact.format, artifact, store, lambda: wanted
        )
    finally:
        wanted = False  # after a rollback nobody waits for the thread


def unsupported(artifact: Artifact) -> list[str]:
    """Pure: fields that this agent cannot handle. A newer operator may allow them."""
    of_image = artifact.source is not None and artifact.source.oci is not None
    checks = [("artifact.signature of an image", of_image and artifact.signature is not None)]
    return [field for field, used in checks if used]


async def _check_signature(
    artifact: Artifact, wanted: File, store: Store, retries: RetryPolicy, outbound: Outbound
) -> None:
    # Imported here: most artifacts have no signature.
    from hotupgrade_agent.fetch.signature import check_signature, was_checked  # noqa: PLC0415

    if not was_checked(artifact, store):
        location = locate(wanted.source, artifact.secret_ref, outbound)
        await check_signature(artifact, location, wanted.sha256, store, retries)
