"""`make help` fits on a screen, and `make help-all` has every target that the docs name."""

import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ROWS, COLUMNS = 24, 100


def output(*command):
    return subprocess.check_output(command, cwd=ROOT, text=True)


def make(*targets):
    return output("make", "--no-print-directory", *targets)


def test_make_alone_prints_a_help_that_fits_on_a_screen():
    lines = make().splitlines()
    assert lines == make("help").splitlines()
    assert len(lines) <= ROWS
    assert [line for line in lines if len(line) > COLUMNS] == []


def test_help_describes_each_target_that_it_names():
    rows = [line.split() for line in make("help").splitlines() if line.startswith(" ")]
    assert rows
    assert [target for target, *description in rows if not description] == []


def test_every_target_that_the_docs_name_is_listed():
    listed = re.findall(r"^  ([a-z][\w-]*(?: [\w-]+)*$|[a-z][\w-]*)", make("help-all"), re.M)
    text = "".join((ROOT / page).read_text() for page in output("git", "ls-files", "*.md").split())
    named = re.findall(r"(?:`|^\$ )make ([a-z][a-z0-9-]*(?: [a-z][a-z0-9-]*)*)", text, re.M)
    assert named
    assert set(" ".join(named).split()) - set(" ".join(listed).split()) == set()
