"""Writes what the chart needs for `helm upgrade --reuse-values`: `python -m tools.chart_defaults`.

Templates cannot read values.yaml, so added-values.yaml repeats the defaults that the first release
did not have. `keysDigest` tells the chart whether the values in use are those of another release.
"""

import hashlib
import re
from collections.abc import Iterator
from pathlib import Path

import yaml

from tools.chart import CHART, ROOT, Object

RELEASED_VALUES = sorted((ROOT / "tests/contract/released").glob("*/values.yaml"))
FIRST_VALUES = ROOT / "tests/contract/released/8e48dcb/values.yaml"
HEAD = "# written by `make manifests` from values.yaml, for templates/first/defaults.yaml\n"


def files() -> dict[Path, str]:
    """What each file must contain."""
    text = (CHART / "values.yaml").read_text()
    digest = hashlib.sha256(" ".join(sorted(_keys(yaml.safe_load(text)))).encode()).hexdigest()
    text = re.sub(r'(?m)^keysDigest: "\w*"', f'keysDigest: "{digest[:12]}"', text)
    added = _added(yaml.safe_load(text), yaml.safe_load(FIRST_VALUES.read_text()))
    return {CHART / "values.yaml": text, CHART / "added-values.yaml": HEAD + yaml.safe_dump(added)}


def _keys(values: Object) -> Iterator[str]:
    for key, value in values.items():
        yield key
        if isinstance(value, dict):
            yield from (f"{key}.{inner}" for inner in _keys(value))


def _added(values: Object, first: Object) -> Object:
    found = {}
    for key, value in values.items():
        if key not in first:
            found[key] = value
        elif isinstance(value, dict) and (inner := _added(value, first[key])):
            found[key] = inner
    return found


if __name__ == "__main__":
    for file, content in files().items():
        file.write_text(content)
