"""Says what is wrong with a spec: the rules that the CRD's schema cannot express.

Each check yields its problems: what is wrong, where, and what it must be. Only the first one is
reported, so a check may rely on those before it. features/analysis validates spec.analysis.
"""

import ipaddress
import posixpath
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import PurePosixPath

import msgspec

from hotupgrade_api.artifact import (
    ARCHIVES,
    Artifact,
    ArtifactRequires,
    OciSource,
    PlatformArtifact,
    Source,
    is_whole_image,
)
from hotupgrade_api.artifact_host import host_of_source
from hotupgrade_api.handoff import Activation, HandoffMode, KeptConnections, Overlap, SignalProfile
from hotupgrade_api.health import Health
from hotupgrade_api.http_url import without_secrets
from hotupgrade_api.network_policy import EgressRule
from hotupgrade_api.restart import RestartOn
from hotupgrade_api.scalars import IntOrPercent
from hotupgrade_api.spec import HotUpgradeSpec, WorkloadRef, WrittenSpec
from hotupgrade_api.strategy import Step, StrategyType
from hotupgrade_operator.objects.init_command import may_be_compiled
from hotupgrade_operator.objects.kube.labels import FORM, is_key, is_value
from hotupgrade_operator.objects.kube.workload_kind import APPS, KIND_NAMES, is_custom
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.model.app_command import command_words
from hotupgrade_operator.release.model.image_source import follows_workload, image_source

ADDRESS = re.compile(r"(?:tcp|udp)://(?:\[([0-9A-Fa-f:.]+)\]|([0-9.]+)):([0-9]{1,5})")
PATH = re.compile(r"/[^/\0].*")
MAX_PATH = 107  # bytes; unix(7)
RESTART_EPOCH = "--restart-epoch"
PLATFORMS = ("linux/amd64", "linux/arm64")  # those for which the launcher is built
MAX_URL_CHARACTERS = 100  # in a message
MAX_ARTIFACT_BYTES = 16 << 10  # the status has the artifact of each version in its history
# https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#dns-subdomain-names
OBJECT_NAME = re.compile(r"[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*")
UNPACKED = "to take only the program out of the archive, remove format"
BUCKET = re.compile(r"[A-Za-z0-9._-]+")
URLS_WITHOUT_SIGNATURE_FILE = (
    # https://docs.github.com/en/rest/releases/assets; GitHub Enterprise has /api/v3 before it.
    (
        re.compile(r"^[^?#]*/repos/[^/?#]+/[^/?#]+/releases/assets/[0-9]+(?:[?#]|$)"),
        "names an asset of GitHub by its number",
    ),
    (re.compile(r"[?&]X-(?:Amz|Goog)-Signature=", re.IGNORECASE), "is presigned for one file"),
)
# The launcher cannot replace a word within a shell script; the script can use this variable.
ARTIFACT_VARIABLE = "HOTUPGRADE_ARTIFACT"
WORKLOADS = f"{', '.join(KIND_NAMES[:-1])} or {KIND_NAMES[-1]} of {APPS}"
BATCH = "batch/v1"  # Job and CronJob


def decode_problem(error: msgspec.DecodeError) -> str:
    """Says what is wrong with a spec that the schema accepts but our types do not."""
    return f"cannot read spec: {error}".replace("`$", "`spec")


def spec_problem(spec: HotUpgradeSpec) -> str:
    """Returns the first problem of the spec, or "" if the spec is valid."""
    return next(_problems(spec), "")


def _problems(spec: HotUpgradeSpec) -> Iterator[str]:
    maximum = spec.strategy.max_concurrent
    if _number(maximum) < 1:
        yield f"spec.strategy.maxConcurrent is {maximum}: must be 1 or more, or 1% to 100%"
    if spec.artifact is not None:
        yield from _artifact_problems(spec.artifact)
        yield from _folder_problems(spec, spec.artifact)
    yield from _health_problems(spec.health)
    yield from _strategy_problems(spec)
    yield from _pod_count_problems(spec.strategy.steps)
    yield from _weight_problems(spec)
    yield from _handoff_problems(spec)
    yield from _egress_problems(spec.network_policy.egress)
    if RestartOn.POD_TEMPLATE in spec.restart_on and not follows_workload(spec.artifact):
        yield (
            "spec.restartOn has PodTemplate, and the workload's image is not followed: must be "
            "left out, or spec.artifact.source must be {oci: {}}"
        )


def _artifact_problems(artifact: Artifact) -> Iterator[str]:
    size = len(msgspec.json.encode(artifact))
    if size > MAX_ARTIFACT_BYTES:
        yield f"spec.artifact has {size} bytes: must have {MAX_ARTIFACT_BYTES} at most"
    if image := image_source(artifact):
        yield from _image_source_problems(artifact, image)
    if artifact.secret_ref is not None and not is_object_name(artifact.secret_ref.name):
        yield (
            f"spec.artifact.secretRef.name is {artifact.secret_ref.name!r}: must be the name of a "
            "Secret: lower-case letters, digits, - and ."
        )
    if artifact.source is not None:
        yield from _source_problems("spec.artifact.source", artifact.source)
    yield from _platform_problems(artifact.platforms)
    if artifact.signature is not None:
        yield from _signature_problems(artifact)


def _signature_problems(artifact: Artifact) -> Iterator[str]:
    """An agent looks for the signature at the file's URL with a suffix. Where no signature can
    exist at such a URL, the agent would report a failed verification, which looks like an
    attack."""
    sources = {f"platforms[{name}].source": p.source for name, p in artifact.platforms.items()}
    for where, source in {"source": artifact.source, **sources}.items():
        url = source.http.url if source and source.http else ""
        for why in (why for form, why in URLS_WITHOUT_SIGNATURE_FILE if form.search(url)):
            yield (
                f"spec.artifact.signature is set, and spec.artifact.{where}.http.url {why}, so no "
                "signature can be at that URL with .sigstore.json or .sig: must be a URL that ends "
                "with the file's name, or an s3 source; or verify the signature in your pipeline "
                "and remove this field, because sha256 admits no other file"
            )


def is_object_name(name: str) -> bool:
    return OBJECT_NAME.fullmatch(name) is not None


def _image_source_problems(artifact: Artifact, oci: OciSource) -> Iterator[str]:
    """The node pulls an image as for any container, so these fields would have no effect."""
    instead = {
        "signature": (artifact.signature, "the cluster's image policy checks signatures of images"),
        "secretRef": (artifact.secret_ref, "the pod's imagePullSecrets are used for images"),
        "platforms": (artifact.platforms, "use an image for several platforms"),
        "format": (artifact.format in ARCHIVES, "its path may be a file or a folder"),
    }
    for name, (used, advice) in instead.items():
        if used:
            yield f"spec.artifact.{name} is set with source.oci: must not be set; {advice}"
    parts = {"source.oci.ref": oci.ref, "source.oci.path": oci.path, "replaces": artifact.replaces}
    for name, value in parts.items():
        if value and is_whole_image(artifact):
            advice = "must not be set, because the whole image of the workload is brought"
            yield f"spec.artifact.{name} is set with scope Image: {advice}"


def _platform_problems(platforms: Mapping[str, PlatformArtifact]) -> Iterator[str]:
    for name, platform in platforms.items():
        where = f"spec.artifact.platforms[{name}]"
        if name not in PLATFORMS:
            yield f"{where}: must be {' or '.join(PLATFORMS)}"
        if platform.source.oci is not None:
            yield f"{where}.source.oci: must be http or s3; for an image use spec.artifact.source"
        yield from _source_problems(f"{where}.source", platform.source)
    hosts = [str(host_of_source(each.source)) for each in platforms.values()]
    if len(set(hosts)) > 1:
        found = ", ".join(hosts)
        yield f"spec.artifact.platforms has sources at {found}: must be at one host and port"


def _source_problems(where: str, source: Source) -> Iterator[str]:
    if source.s3 is not None and not BUCKET.fullmatch(source.s3.bucket):
        yield (
            f"{where}.s3.bucket is {source.s3.bucket[:MAX_URL_CHARACTERS]!r}: must be the name of "
            "a bucket: letters, digits, ., _ and -"
        )
    if host_of_source(source) is not None:
        return
    if source.s3 is not None:
        field, url = "s3.endpoint", source.s3.endpoint
        form = "HOST[:PORT] or http://HOST[:PORT], without a path"
    else:
        field, url = "http.url", source.http.url if source.http else ""
        form = "http://HOST[:PORT]/PATH or https://HOST[:PORT]/PATH"
    yield f"{where}.{field} is {without_secrets(url, url)[:MAX_URL_CHARACTERS]!r}: must be {form}"


def _folder_problems(spec: HotUpgradeSpec, artifact: Artifact) -> Iterator[str]:
    if artifact.format not in ARCHIVES:
        return
    if not is_folder_path(artifact.replaces):
        yield (
            f"spec.artifact.replaces is {artifact.replaces!r}, and spec.artifact.format is "
            f"{artifact.format}: must be the absolute path of a folder, such as /app; {UNPACKED}"
        )
    if spec.command[:1] == [artifact.replaces]:
        yield (
            f"spec.artifact.replaces is the program {artifact.replaces!r}, and "
            f"spec.artifact.format is {artifact.format}: must be a folder; {UNPACKED}"
        )
    if spec.handoff.signal is not None:
        yield (
            f"spec.artifact.format is {artifact.format} with spec.handoff.signal: must be Binary, "
            "because a program that starts itself again would find the old folder"
        )


def is_folder_path(text: str) -> bool:
    """Returns whether the text is an absolute path below /, written in the shortest way."""
    path = PurePosixPath(text)
    return text == str(path) and path.is_absolute() and path.name != "" and ".." not in path.parts


def _health_problems(health: Health) -> Iterator[str]:
    if health.http_get is None and health.expect.json:
        yield "spec.health.expect.json is set without spec.health.httpGet: must be set with it"
    if health.kind not in ("", "httpGet") and health.expect.status is not None:
        yield (
            f"spec.health.expect.status is set with spec.health.{health.kind}: must be set with "
            "spec.health.httpGet"
        )


def _strategy_problems(spec: HotUpgradeSpec) -> Iterator[str]:
    """Finds fields that contradict each other, so that one would be ignored."""
    strategy, artifact = spec.strategy, spec.artifact
    if strategy.type is StrategyType.ROLLING_UPDATE and strategy.steps:
        yield (
            "spec.strategy.steps is set, and spec.strategy.type is RollingUpdate: must be "
            "HotIfPossible or HotOnly to use steps"
        )
    if artifact and artifact.requires is ArtifactRequires.RESTART and not strategy.may_roll:
        yield (
            "spec.artifact.requires is Restart, and spec.strategy.type is HotOnly: must be "
            "HotIfPossible or RollingUpdate, which replace pods"
        )


def _pod_count_problems(steps: Sequence[Step]) -> Iterator[str]:
    """A step rolls no pod back, so setPods must not decrease. Counts and percentages are compared
    separately."""
    earlier: dict[type, IntOrPercent] = {}
    for index, step in enumerate(steps):
        if (value := step.set_pods) is None:
            continue
        what, minimum = (
            f"spec.strategy.steps[{index}].setPods is {value}",
            earlier.get(type(value), 0),
        )
        if _number(value) < 0:
            yield f"{what}: must be 0 or more"
        if _number(value) < _number(minimum):
            yield f"{what}: must be {minimum} or more, as in an earlier step"
        earlier[type(value)] = value


def _number(value: IntOrPercent) -> int:
    return int(str(value).rstrip("%"))


def _weight_problems(spec: HotUpgradeSpec) -> Iterator[str]:
    """Without a route, a weight splits the connections between two processes of a pod. In mode
    Signal the program hands over all its connections at once."""
    for index, step in enumerate(spec.strategy.steps):
        if step.set_weight in (None, 100) or spec.traffic_routing is not None:
            continue
        if spec.handoff.overlap is Overlap.NEVER:
            yield (
                f"spec.strategy.steps[{index}].setWeight needs two processes in a pod, and "
                "spec.handoff.overlap is Never: must be setPods, or go with spec.trafficRouting"
            )
        if spec.handoff.signal is not None:
            yield (
                f"spec.strategy.steps[{index}].setWeight is {step.set_weight}: must be 100 in mode "
                "Signal without spec.trafficRouting; use setPods"
            )


def _handoff_problems(spec: HotUpgradeSpec) -> Iterator[str]:
    handoff = spec.handoff
    if handoff.activation is not None:
        yield from activation_problems(handoff.activation)
    if handoff.signal is not None and spec.strategy.early_start is not None:
        yield (
            "spec.strategy.earlyStart is set: must not be set in mode Signal, where a new process "
            "gets traffic as soon as it runs"
        )
    is_transparent = handoff.mode in (HandoffMode.AUTO, HandoffMode.TRANSPARENT)
    if handoff.kept_connections is KeptConnections.MOVE and not is_transparent:
        yield f"spec.handoff.keptConnections is Move: must be Auto or Leave in mode {handoff.mode}"


def activation_problems(activation: Activation) -> Iterator[str]:
    seen: dict[str, int] = {}
    for index, socket in enumerate(activation.listen):
        where = f"spec.handoff.activation.listen[{index}].address"
        if not _is_address(socket.address):
            yield (
                f"{where} is {socket.address!r}: must be an address such as tcp://0.0.0.0:8080, "
                "tcp://[::]:8080 (IPv4 and IPv6) or unix:///run/app.sock"
            )
        if socket.address in seen:
            yield f"{where} is the same as that of listen[{seen[socket.address]}]: must be unique"
        seen[socket.address] = index


def _is_address(text: str) -> bool:
    path = text.removeprefix("unix://")
    if path != text:
        normal = PATH.fullmatch(path) is not None and path == posixpath.normpath(path)
        return normal and len(path.encode()) <= MAX_PATH
    found = ADDRESS.fullmatch(text)
    if found is None or not 0 < int(found[3]) < 1 << 16:
        return False
    try:
        version = ipaddress.ip_address(found[1] or found[2]).version
    except ValueError:
        return False
    return version == (6 if found[1] else 4)


def _egress_problems(rules: Sequence[EgressRule]) -> Iterator[str]:
    """The API server would reject the operator's NetworkPolicy only during an upgrade."""
    for index, rule in enumerate(rules):
        where = f"spec.networkPolicy.egress[{index}]"
        try:
            ipaddress.ip_network(rule.cidr or "0.0.0.0/0")
        except ValueError as error:
            yield (
                f"{where}.cidr is {rule.cidr!r}: {error}; must be a network such as 10.0.0.0/8, or "
                "192.0.2.7/32 for one address"
            )
        selectors = {"namespaceLabels": rule.namespace_labels, "podLabels": rule.pod_labels}
        for field, labels in selectors.items():
            for key, value in labels.items():
                if not (is_key(key) and is_value(value)):
                    yield f"{where}.{field} has {key!r}: {value!r}: {FORM}"


def kind_problem(ref: WorkloadRef) -> str:
    """Returns why this kind of workload cannot be upgraded. Custom kinds are allowed."""
    if ref.api_version == BATCH:
        return f"a {ref.kind} runs to completion, and is not upgraded"
    is_custom_group = "." in ref.api_version.partition("/")[0]
    if is_custom_group or (ref.kind in KIND_NAMES and not is_custom(ref)):
        return ""
    return f"a {ref.kind} of {ref.api_version} is not upgraded"


def missing_workload(spec: HotUpgradeSpec, namespace: str) -> str:
    ref = spec.workload_ref
    return (
        f"spec.workloadRef: cannot find {ref.kind} {ref.name} of {ref.api_version} in {namespace}: "
        f"must be an existing {WORKLOADS}"
    )


def workload_problem(spec: HotUpgradeSpec, workload: Workload) -> str:
    """Validates the spec against the workload that it names."""
    names, ref = [each.name for each in workload.containers], spec.workload_ref
    if names and spec.container not in ("", *names):
        return (
            f"spec.container is {spec.container!r}: must be one of {names}, the containers of "
            f"{ref.kind} {ref.name}"
        )
    app = workload.app(spec.container)
    if not app.name or (len(names) > 1 and not spec.container):
        return ""  # the launcher checks the command when an upgrade starts
    words = command_words(spec, app)
    if spec.artifact is not None and not can_replace(spec, words):
        return (
            f"spec.artifact.replaces is {spec.artifact.replaces!r}: must be one of {words}, the "
            f"command of container {app.name}, or the absolute path of a compiled program that it "
            f"starts; a shell script may also use ${ARTIFACT_VARIABLE}"
        )
    if word := restart_epoch(spec, words or ()):
        return (
            f"spec.handoff.signal.profile is Envoy, and the command of container {app.name} "
            f"has {word}: must not have it, because the launcher adds it"
        )
    return ""


def can_replace(spec: WrittenSpec, words: Sequence[str] | None) -> bool:
    """Returns whether the launcher can replace the file or folder that the artifact stands for.
    `words` is the app's command, or None if the template does not show it. Three cases are left to
    the launcher, which checks them when an upgrade starts: an unknown command; a folder, which
    perhaps only the image names, as its working directory; and a program that a script may start,
    if the pod has a stand-in."""
    if (artifact := spec.artifact) is None:
        return True
    has_stand_in = words and may_be_compiled(words[0]) and spec.handoff.signal is None
    if has_stand_in and artifact.replaces.startswith("/"):
        return True
    # A container image has files and folders: only the copy shows which one it is.
    may_be_folder = image_source(artifact) is not None and is_folder_path(artifact.replaces)
    if not artifact.replaces or words is None or artifact.format in ARCHIVES or may_be_folder:
        return True
    variables = (f"${ARTIFACT_VARIABLE}", f"${{{ARTIFACT_VARIABLE}")
    return artifact.replaces in words or any(name in word for name in variables for word in words)


def restart_epoch(spec: HotUpgradeSpec, words: Collection[str]) -> str:
    """Returns the word of the app's command that sets Envoy's restart epoch, if there is one. No
    word may do that, because the launcher sets the epoch for each process."""
    signal = spec.handoff.signal
    if signal is None or signal.profile is not SignalProfile.ENVOY:
        return ""
    return next((word for word in words if word.startswith(RESTART_EPOCH)), "")
