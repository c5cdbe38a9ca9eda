"""Serves a folder as a read-only registry, an index of wheels and a proxy of Go modules:
`python -m tests.kind.look_alikes.server FOLDER CERTIFICATE KEY`."""

import json
import ssl
import sys
import tarfile
import threading
from collections.abc import Sequence
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from tests.cluster.images import archive
from tests.cluster.images.image import Image
from tests.kind.look_alikes.images import ADDRESS


def publish(folder: Path, images: Sequence[Image]) -> None:
    """Writes the paths of github.com/opencontainers/distribution-spec. Layers are only linked."""
    blobs, packed = folder / "blobs", folder / "images.tar"
    blobs.mkdir()
    archive.write(packed, images, stored=images)
    with tarfile.open(packed) as tar:
        index = json.load(tar.extractfile("index.json"))
        for name in tar.getnames():
            if name.startswith("blobs/"):
                (blobs / f"sha256:{Path(name).name}").write_bytes(tar.extractfile(name).read())
    for sha256, file in {each.sha256: each.file for i in images for each in i.layers}.items():
        (blobs / f"sha256:{sha256}").symlink_to(file)
    for image, described in zip(images, index["manifests"], strict=True):
        name, tag = image.reference.split(":")
        repository = folder / "v2" / name
        if not repository.exists():
            (repository / "manifests").mkdir(parents=True)
            (repository / "blobs").symlink_to(blobs)
        for each in (tag, described["digest"]):
            (repository / "manifests" / each).symlink_to(blobs / described["digest"])


class Handler(SimpleHTTPRequestHandler):
    def guess_type(self, path: str) -> str:
        is_manifest = Path(path).parent.name == "manifests"
        return f"{archive.MEDIA}.manifest.v1+json" if is_manifest else super().guess_type(path)


def serve(folder: str, certificate: str, key: str) -> None:
    handler = partial(Handler, directory=folder)
    plain, secure = (ThreadingHTTPServer((ADDRESS, port), handler) for port in (80, 443))
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    secure.socket = tls.wrap_socket(secure.socket, server_side=True)
    threading.Thread(target=secure.serve_forever).start()
    plain.serve_forever()


if __name__ == "__main__":
    serve(*sys.argv[1:])
