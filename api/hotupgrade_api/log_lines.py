"""The log format of operator and agent: one line for each record, also with untrusted text."""

import logging
from textwrap import indent
from types import TracebackType

from hotupgrade_api.http_url import without_secrets
from hotupgrade_api.plain_text import lines, plain

MAX_CHARACTERS = 16_000  # of a message, and of a traceback

ExceptionInfo = (
    tuple[type[BaseException], BaseException, TracebackType | None] | tuple[None, None, None]
)


class LineFormatter(logging.Formatter):
    """The lines of a traceback are indented, so that none looks like a record."""

    def formatMessage(self, record: logging.LogRecord) -> str:
        return plain(_shortened(super().formatMessage(record)))

    def formatException(self, ei: ExceptionInfo) -> str:
        return indent(lines(without_secrets(_shortened(super().formatException(ei)))), "    ")


def _shortened(text: str) -> str:
    """Cuts between words: in a part of a URL, a password would not be recognized."""
    if len(text) <= MAX_CHARACTERS:
        return text
    return f"{text[:MAX_CHARACTERS].rpartition(' ')[0]} ..."


def log_to_stderr() -> None:
    """Logs of the whole process, from level INFO."""
    # The format has none of these, and an upgrade logs a line for each command to each pod.
    logging.logThreads = logging.logProcesses = logging.logMultiprocessing = False
    logging._srcfile = None  # https://docs.python.org/3/howto/logging.html#optimization
    handler = logging.StreamHandler()
    handler.setFormatter(LineFormatter("%(asctime)s %(levelname)s %(name)s: %(message)s"))
    logging.basicConfig(level=logging.INFO, handlers=[handler])
