"""Runs in the tests' cluster. Releases examples/model-server on a node with one simulated device.

The model is all-MiniLM-L6-v2 of Sentence Transformers (Apache-2.0), as Xenova has converted it to
ONNX. Outside of the cluster this only fetches it, and its libraries.
"""

import json
import os
import subprocess
import urllib.request
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import yaml

from bench.new_connections import TIMEOUT_SECONDS, connections, failures, gaps
from bench.report import machine
from tests.cluster.cache import digest
from tests.cluster.images import debian
from tests.cluster.images.image import Image
from tests.cluster.images.layer import Entry, Layer, cached_layer, layer_of, tree, write_layer
from tests.cluster.images.python import PACKAGES
from tests.cluster.layout import DATA_VARIABLE
from tests.conformance.pins import Pip
from tests.e2e.device import offered_device
from tests.e2e.namespace import Namespace
from tests.e2e.pipeline import PLUGIN
from tests.e2e.registry import PULL_SECRET, Registry, pull_secret
from tests.e2e.release import operator_and_registry
from tests.programs.catalogue import APPS
from tests.reports import write_report

EXAMPLE = Path(__file__).resolve().parents[1] / "examples/model-server/model-server.yaml"
MODEL = "https://huggingface.co/Xenova/all-MiniLM-L6-v2/resolve/751bff37182d3f1213fa05d7196b954e230abad9"
LIBRARIES = Pip("onnxruntime", ("onnxruntime==1.32.0", "tokenizers==1.0.1"))
WORKLOAD, VERSIONS = "deployment/model", ("v1", "v2", "v3", "v4")
COMMAND = ("python3", "/app/server.py")
PER_SECOND, PIPELINE_SECONDS, DIMENSIONS = 10, 60, 384
HEAD = (
    "| way | releases that arrive | longest gap, s: median (range) | failed requests | pod |\n"
    "|---|---|---|---|---|\n"
)


@dataclass(frozen=True)
class Way:
    name: str
    strategy: str
    enabled: bool = False


WAYS = (
    Way("rolling update", "RollingUpdate"),
    Way("`Recreate`", "Recreate"),
    Way("hotupgrade", "Recreate", enabled=True),
)


def model_layer() -> Layer:
    def pack(target: Path) -> None:
        entries = list(tree(LIBRARIES.get(), PACKAGES))
        for name in ("onnx/model.onnx", "tokenizer.json"):
            with urllib.request.urlopen(f"{MODEL}/{name}", timeout=TIMEOUT_SECONDS) as file:
                entries.append(Entry(f"model/{Path(name).name}", file.read(), 0o644))
        write_layer(target, entries)

    return cached_layer("model", digest(MODEL, repr(LIBRARIES), PACKAGES), pack)


def push(images: Registry, version: str) -> str:
    code = (APPS / "embeddings.py").read_text().replace("@VERSION@", version)
    write_layer(file := images.folder / "app.tar", [Entry("app/server.py", code.encode(), 0o644)])
    layers = (*debian.with_python(), model_layer(), layer_of(file))
    return images.push_image(version, Image("web", layers, COMMAND))


def embed(host: str) -> str:
    """Returns the version that has answered."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://{host}/a%20short%20text", timeout=TIMEOUT_SECONDS) as response:
        answer = json.load(response)
    if len(answer["embedding"]) != DIMENSIONS:
        raise ValueError(f"the embedding must have {DIMENSIONS} numbers")
    return str(answer["version"])


def serves(host: str, version: str) -> bool:
    try:
        return embed(host) == version
    except OSError:
        return False


def deploy(way: Way, namespace: Namespace, image: str) -> None:
    workload, service = yaml.safe_load_all(EXAMPLE.read_text())
    workload["spec"]["strategy"]["type"] = way.strategy
    pod = workload["spec"]["template"]["spec"]
    pod["containers"][0]["image"], pod["imagePullSecrets"] = image, [{"name": PULL_SECRET}]
    namespace.apply(pull_secret(), workload, service)
    namespace.kubectl("rollout", "status", WORKLOAD)
    if way.enabled:
        enable = ("enable", WORKLOAD, "--rollback-window=5", "--command", " ".join(COMMAND))
        for words in (enable, ("status", "model", "--wait")):
            subprocess.run([PLUGIN, *words, "--namespace", namespace.name], check=True)
            namespace.kubectl("rollout", "status", WORKLOAD)


def measure(way: Way, namespace: Namespace, images: dict[str, str]) -> str:
    deploy(way, namespace, images[VERSIONS[0]])
    host, first = namespace.service_address("model"), namespace.ready_pod("model")
    namespace.until("it serves", partial(serves, host, VERSIONS[0]))
    pipeline = ["kubectl", "rollout", "status", WORKLOAD, f"--timeout={PIPELINE_SECONDS}s"]
    releases, arrived = [], 0
    for version in VERSIONS[1:]:
        with connections(partial(embed, host), PER_SECOND) as results:
            releases.append(results)
            namespace.kubectl("set", "image", WORKLOAD, f"model={images[version]}")
            if subprocess.run([*pipeline, "--namespace", namespace.name], check=False).returncode:
                print(namespace.kubectl("events", "--types=Warning"))
                break
            namespace.until("it serves", partial(serves, host, version))
        arrived += 1
    pod = "kept" if first.uid in {each.uid for each in namespace.pods("model")} else "replaced"
    # The next way needs the device, and an address without conntrack entries for deleted pods.
    namespace.kubectl("delete", WORKLOAD, "service/model", "--cascade=foreground")
    print(way.name, *sorted(set(failures(releases))), flush=True)
    failed = f"{len(failures(releases))} of {sum(map(len, releases))}"
    return f"| {way.name} | {arrived} of {len(releases)} | {gaps(releases)} | {failed} | {pod} |\n"


def main() -> None:
    if DATA_VARIABLE not in os.environ:
        model_layer()
        return
    with operator_and_registry() as (cluster, registry):
        images = {version: push(registry, version) for version in VERSIONS}
        cluster.create_namespace("model", {})
        namespace = Namespace(cluster, "model")
        with offered_device(namespace, "nvidia.com/gpu"):
            table = HEAD + "".join(measure(way, namespace, images) for way in WAYS)
    table += f"\n{machine()}; load {os.getloadavg()[1]:.1f}.\n"
    print(table, f"written to {write_report('model-server', table)}")


if __name__ == "__main__":
    main()
