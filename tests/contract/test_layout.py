"""What several test modules need is in a module without tests."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
OWN_IMPORT = re.compile(r"^ *(?:from|import) (?:tests\b|\.)[^(#\n]*(?:\([^)]*)?", re.MULTILINE)


def test_nothing_imports_a_test_module():
    found = [
        f"{path.relative_to(ROOT)}: {statement}"
        for folder in ("tests", "bench", "tools")
        for path in (ROOT / folder).rglob("*.py")
        for statement in OWN_IMPORT.findall(path.read_text())
        if re.search(r"\btest_", statement)
    ]
    assert found == []
