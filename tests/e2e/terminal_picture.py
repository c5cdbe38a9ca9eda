"""Records a command that redraws its output in a terminal, and draws one screen as SVG."""

import io
import os
import pty
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

from rich.console import Console
from rich.text import Text

COLUMNS, LINES = 120, 50
ERASE = re.compile(r"\r\x1b\[2K(?:\x1b\[1A\x1b\[2K)*")  # with which Rich ends a screen
CURSOR = re.compile(r"\x1b\[\?25[hl]")


@contextmanager
def recorded(*command):
    """Runs the command during the block. Afterwards, the list has each whole screen as a Text."""
    size = {"COLUMNS": str(COLUMNS), "LINES": str(LINES)}
    env = {**os.environ, **size, "TERM": "xterm-256color", "NO_COLOR": ""}
    screens, (ours, theirs) = [], pty.openpty()
    with (
        os.fdopen(ours, "rb", buffering=0) as terminal,
        ThreadPoolExecutor(1) as pool,
        subprocess.Popen(command, env=env, stdout=theirs) as process,
    ):
        os.close(theirs)
        output = pool.submit(_read, terminal)
        try:
            yield screens
        finally:
            process.kill()
    text = CURSOR.sub("", output.result().decode(errors="replace")).replace("\r\n", "\n")
    *whole, _ = ERASE.split(text)  # the kill may have cut the last one
    screens += map(Text.from_ansi, whole)


def _read(terminal):
    output = b""
    with suppress(OSError):  # Linux reports the end of a terminal's output as EIO
        while part := terminal.read(65536):
            output += part
    return output


def picture(command, screen):
    console = Console(file=io.StringIO(), record=True, width=COLUMNS)
    console.print(Text(f"$ {command}"), screen, sep="\n")
    svg = console.export_svg(title="")
    return re.sub(r"@font-face \{.*?\}", "", svg, flags=re.DOTALL)  # it loads nothing from the web
