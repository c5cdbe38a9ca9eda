"""A real S3 server (versitygw) on loopback, which checks signatures."""

import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from tests.functional.launcher_process import free_port, listens, until
from tools import go_tools

ACCESS_KEY, SECRET_KEY, REGION = "AKIDEXAMPLE", "s3cret/K7+key", "eu-west-9"
BUCKET = "releases"
CREDENTIALS = {
    "AWS_ACCESS_KEY_ID": ACCESS_KEY,
    "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
    "AWS_REGION": REGION,
}


@contextmanager
def s3_server(folder: Path, files: Mapping[str, bytes]) -> Iterator[str]:
    """Serves the files, by key, in BUCKET. Yields HOST:PORT."""
    for key, body in files.items():
        file = folder / "buckets" / BUCKET / key
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(body)
    port = free_port()
    command = [str(go_tools.binary("versitygw")), "--port", f"127.0.0.1:{port}"]
    command += ["--access", ACCESS_KEY, "--secret", SECRET_KEY, "--region", REGION]
    command += ["posix", "--nometa", "--default-etag", '"1"', str(folder / "buckets")]
    with (folder / "s3.log").open("wb") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log)
    try:
        until("the S3 server listens", lambda: listens("127.0.0.1", port))
        yield f"127.0.0.1:{port}"
    finally:
        process.terminate()
        process.wait(20)
