"""Finds a program that an earlier upgrade staged: it needs no source."""

from hotupgrade_agent.fetch.folder_digest import program_digest
from hotupgrade_agent.store import Store
from hotupgrade_api.artifact import Artifact
from hotupgrade_api.launcher_commands import Program
from hotupgrade_api.revision import revision_of


def recorded_program(artifact: Artifact, store: Store) -> Program | None:
    """The program if its revision is recorded, and intact."""
    record = store.revision(revision_of(artifact))
    return record.program if record and is_intact(record.program, store) else None


def is_intact(program: Program, store: Store) -> bool:
    try:
        return program_digest(store.root / program.file) == program.sha256
    except OSError:
        return False
