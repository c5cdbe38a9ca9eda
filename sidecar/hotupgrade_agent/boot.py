"""`hotupgrade-agent boot`: the init container. Stages the launcher and what a new pod runs."""

import asyncio
import logging

from hotupgrade_agent.fetch.retry import BOOT_RETRIES, RetryPolicy
from hotupgrade_agent.install import RESTORED, install, programs, report
from hotupgrade_agent.settings import Settings
from hotupgrade_agent.store import Store
from hotupgrade_agent.upgrade.failure import Failed
from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.artifact import IMAGE_REVISION, Artifact
from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.plain_text import plain
from hotupgrade_api.revision import program_of
from hotupgrade_api.store_records import RevisionRecord

log = logging.getLogger("hotupgrade.boot")

PENDING_PAUSE_SECONDS = 5.0  # between two rounds of BOOT_RETRIES; the app waits meanwhile


class BootFailed(Exception):
    """The pod cannot start yet. The kubelet restarts the container, with back-off."""


async def boot(settings: Settings) -> None:
    """Runs again when the kubelet recreates the pod's sandbox, such as after a restart of the node:
    then it keeps the committed revision. Raises BootFailed if the artifact cannot be fetched,
    unless onFetchFailure is BootImage, or the agent may still reach it through a mesh's proxy."""
    store = Store(settings.store, settings.store_limit_bytes, settings.app_volumes)
    try:
        for name in programs(settings.install_probe):
            install(store.root, name)
    except OSError as unwritten:
        raise BootFailed(f"cannot boot: {unwritten}") from unwritten
    if failure := await _stage_first(store, settings):
        wanted, error = failure
        # Imported here: the agent needs no other part of the spec.
        from hotupgrade_api.spec import OnFetchFailure  # noqa: PLC0415

        why = _why(wanted, error)
        if wanted.on_fetch_failure == OnFetchFailure.BOOT_IMAGE:
            log.error("%s", why)
        elif settings.late_proxy and _is_of_network(wanted, error):
            store.set_boot_pending(True)
            log.warning("%s; the agent tries again through the mesh's proxy", why)
            return
        else:
            report(settings.termination_log, plain(why))
            raise BootFailed(why) from error
    store.set_boot_pending(False)
    log.info("boots revision %s", store.current())


async def finish_boot(store: Store, settings: Settings) -> None:
    """In the agent: returns when the fetch that boot has left to it is done, if there is one."""
    # A kubelet that ends between the container's start and its hook never runs the hook.
    for name in programs(settings.install_probe) if settings.boot_is_hook else ():
        if not (store.root / name).exists():
            install(store.root, name)
    while store.is_boot_pending():
        if failure := await _stage_first(store, settings):
            log.error("%s", _why(*failure))
            await asyncio.sleep(PENDING_PAUSE_SECONDS)
        else:
            store.set_boot_pending(False)


async def _stage_first(store: Store, settings: Settings) -> tuple[BootConfig, Failed] | None:
    """Commits what the app is to start with. Returns what could not be staged, and why."""
    wanted = _first(settings) if store.committed() is None else lost_revision(store, settings.boot)
    if wanted is None or wanted.artifact is None:
        return None
    try:
        await stage_revision(wanted, wanted.artifact, store, settings, BOOT_RETRIES)
    except Failed as error:
        return wanted, error
    store.commit(wanted.revision)
    store.remove_copies()
    return None


def _first(settings: Settings) -> BootConfig:
    """What a pod with an empty store starts. One that was restored without the webhook still has
    the variable from its creation, which may name a version that is older than the data.

    Raises BootFailed for a version in an image: only the webhook adds the container that copies it.
    """
    last = settings.running_version
    if last is None or last.revision == settings.boot.revision:
        return settings.boot
    if last.artifact and last.artifact.source and last.artifact.source.oci:
        report(settings.termination_log, RESTORED)
        raise BootFailed(RESTORED)
    return last


def _why(wanted: BootConfig, error: Failed) -> str:
    return f"cannot boot version {wanted.version or wanted.revision}: {error.reason}: {error}"


def _is_of_network(wanted: BootConfig, error: Failed) -> bool:
    """The node pulls an image."""
    source = wanted.artifact and wanted.artifact.source
    return error.reason is FailureReason.FETCH_FAILED and not (source and source.oci)


def lost_revision(store: Store, boot: BootConfig) -> BootConfig | None:
    """The committed revision if its record was damaged, with the artifact from the injection or
    from the journal; without the record, a restarted container would run its image's program. None
    if the record is intact, or the artifact unknown."""
    revision = store.current()
    if program_of(revision) == IMAGE_REVISION or store.revision(revision) is not None:
        return None
    journal, lost = store.journal(), None
    if boot.revision == revision:
        lost = boot
    elif journal is not None and journal.command.revision == revision:
        command = journal.command
        lost = BootConfig(revision=revision, version=command.version, artifact=command.artifact)
    if lost is None:
        log.error("cannot restore revision %s: its artifact is unknown", revision)
    elif lost.artifact and lost.artifact.source and lost.artifact.source.oci:
        # Only a new pod has a container with the image from the start.
        log.error("cannot restore revision %s: the operator must upgrade the pod again", revision)
        return None
    return lost


async def stage_revision(
    wanted: BootConfig, artifact: Artifact, store: Store, settings: Settings, retries: RetryPolicy
) -> None:
    """Stages the artifact with its record, which a starting container reads. Raises Failed."""
    # Imported here: a start that fetches nothing takes half as long without them.
    from hotupgrade_agent.fetch.outbound import Outbound  # noqa: PLC0415
    from hotupgrade_agent.fetch.staging import stage  # noqa: PLC0415

    outbound = Outbound.of(settings)
    record = RevisionRecord(
        revision=wanted.revision,
        program=await stage(artifact, store, retries, outbound),
        version=wanted.version,
        base=wanted.base,
        artifact=artifact,
    )
    store.write_revision(record)
