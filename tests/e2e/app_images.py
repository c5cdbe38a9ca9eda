"""Images for an app, and what a workload needs to get them from the registry."""

import subprocess

from tests.cluster.images.layer import program
from tests.e2e.cluster import Object
from tests.e2e.manifests import Options
from tests.e2e.registry import PULL_SECRET, Registry

WITH_LOGIN = Options(replicas=2, max_concurrent=1, pull_secrets=(PULL_SECRET,))
PANICS = """
#include <stdio.h>
int main(void) { puts("reading the key"); fflush(stdout); fputs("no key\\n", stderr); return 3; }
"""


def from_image(ref: str) -> Object:
    return {"source": {"oci": {"ref": ref}}}


def panicking_image(images: Registry) -> str:
    binary = images.folder / "panics"
    command = ["cc", "-static", "-x", "c", "-o", str(binary), "-"]
    subprocess.run(command, input=PANICS, text=True, check=True)
    return images.push_files("told-3", [program("app/server", binary)])
