"""Agent and launcher compute the same digest of a folder. The launcher's test is in
internal/image/artifact/folder_linux_test.go."""

import json
from pathlib import Path

from hotupgrade_agent.fetch.folder_digest import folder_digest

GOLDEN = Path(__file__).parent / "golden/folder.json"


def test_folder_has_its_golden_digest(tmp_path: Path) -> None:
    golden = json.loads(GOLDEN.read_text())
    for entry in reversed(golden["entries"]):  # in another order than they are read
        path = tmp_path / entry["path"]
        path.parent.mkdir(exist_ok=True)
        if target := entry.get("target"):
            path.symlink_to(target)
            continue
        if "content" in entry:
            path.write_text(entry["content"])
        else:
            path.mkdir(exist_ok=True)
        path.chmod(int(entry["mode"], 8))
    assert folder_digest(tmp_path) == golden["digest"]
