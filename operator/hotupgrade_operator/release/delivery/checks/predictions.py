"""Predicts causes of a rolling update that a pod template shows, but that table.py does not check.

The operator finds these causes in running pods, in a dry run, or when the release begins. So a
prediction decides nothing, and only informs the user in advance: in the warnings of an apply, in
the status, and in the plugin's `lint` and `scan`. Each prediction has the ID that the release would
get.
"""

import re
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass
from pathlib import PurePosixPath

from hotupgrade_api.artifact import OciScope
from hotupgrade_api.restart import OF_TEMPLATE
from hotupgrade_operator.objects.init_command import SHELLS
from hotupgrade_operator.objects.kube.pod_template import POD_SPEC, Container, Template, pod_of
from hotupgrade_operator.objects.template_image import HARMLESS_LABELS
from hotupgrade_operator.objects.template_settings import CHECKSUM, replaceable_variables
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.delivery.checks.image_process import suspected_stop_signal
from hotupgrade_operator.release.model.causes import CauseId
from hotupgrade_operator.release.model.delivery import Finding
from hotupgrade_operator.release.model.image_source import image_source, tag_of
from hotupgrade_operator.release.model.image_view import NO_IMAGES
from hotupgrade_operator.release.model.wanted import ImageFacts

GVISOR = re.compile(r"gvisor|runsc", re.IGNORECASE)
# https://developer.hashicorp.com/vault/docs/platform/k8s/injector/annotations
VAULT_INJECTORS = {
    "vault.hashicorp.com/": "Vault",
    "openbao.org/": "OpenBao",
    "openbao.openbao.org/": "OpenBao",
}
TRUE, FALSE = ("1", "t", "true"), ("0", "f", "false")  # for Go's ParseBool
VAULT_VALUE = re.compile(r"(>>|\$\{)?vault:\S+#\S+")  # Bank-Vaults wraps the command for it
TELEMETRY = "instrumentation.opentelemetry.io/"
# The languages whose OpenTelemetry agent an init container copies into the pod.
COPIED_AGENTS = ("java", "nodejs", "python", "dotnet", "apache-httpd", "nginx")
# Tags that no other value contains by chance: 1.2.3, a commit, v858 or build-42, but not v1 or
# 8080.
RELEASE_TAG = re.compile(r".*(\d+\.\d+\.\d+|[0-9a-f]{7,}|\d{6,}|[A-Za-z][-_.]?\d[\d.]*\d).*")


@dataclass(frozen=True)
class Prediction(Finding):
    words: str = ""  # a short description, more exact than that of the ID


def predict_for_pods(facts: Facts, handler: str = "") -> Iterator[Prediction]:
    """Finds what running pods would show. `handler` is that of their RuntimeClass, if known."""
    name = facts.pod.runtime_class_name
    if GVISOR.search(handler or name):
        why = f"is {name}, and gVisor lacks the seccomp listener that the launcher needs"
        field = f"{POD_SPEC}.runtimeClassName"
        yield Prediction(field, why, id=CauseId.NOT_CAPABLE, words="it runs in gVisor")
    yield from _injectors(facts)


def predict_without_inspection(facts: Facts) -> Iterator[Prediction]:
    """Finds the obstacles to a named file if the chart lacks images.enabled."""
    if facts.spec.artifact and not image_source(facts.spec.artifact):
        images = ImageFacts(NO_IMAGES, facts.spec, facts.workload, ())
        if why := suspected_stop_signal(images):
            fact, _, remedy = why.partition("; ")
            yield Prediction("", fact, remedy, id=CauseId.UNKNOWN_STOP_SIGNAL)


def predict_for_next_image(facts: Facts) -> Iterator[Prediction]:
    """Finds the obstacles to the next release of a followed image, except those in its labels."""
    for check in (_not_held, _only_on_nodes, _script_in_volume, _repeated_version):
        yield from check(facts)


def unlisted_labels(facts: Facts, listed: Collection[str]) -> Iterator[Prediction]:
    """`listed` are the chart's images.versionLabels."""
    for key, found in labels_with_version(facts).items():
        if key not in (*HARMLESS_LABELS, *listed):
            yield found


def labels_with_version(facts: Facts) -> dict[str, Prediction]:
    """Returns the labels that have the image's tag, each with the prediction that applies unless
    the chart lists the label."""
    labels, (has_tag, why) = facts.workload.spec.template.metadata.labels, _search_for_tag(facts)
    remedy = "add its key to images.versionLabels in the chart of hotupgrade"
    return {
        key: Prediction(
            f"spec.template.metadata.labels[{key}]",
            why,
            remedy,
            id=CauseId.TEMPLATE_CHANGED,
            words=f"its label {key} has the version",
        )
        for key, text in labels.items()
        if has_tag and has_tag(text)
    }


def _injectors(facts: Facts) -> Iterator[Prediction]:
    for field, program in _injected_by(facts.workload.spec.template, facts.app):
        why = f"makes the webhook of {program} prepare the app's container, only in a new pod"
        words = f"{program} prepares each new pod"
        yield Prediction(field, why, id=CauseId.WEBHOOK_AT_START, words=words)


def _injected_by(template: Template, app: Container) -> Iterator[tuple[str, str]]:
    """Yields each field that triggers a webhook, with the name of the webhook's product."""
    annotations, field = template.metadata.annotations, "spec.template.metadata.annotations"

    def is_for_app(key: str, default: str) -> bool:
        return app.name in map(str.strip, annotations.get(key, default).split(","))

    for prefix, program in VAULT_INJECTORS.items():
        is_asked = annotations.get(f"{prefix}agent-inject", "").lower() in TRUE
        has_init = annotations.get(f"{prefix}agent-pre-populate", "").lower() not in FALSE
        if is_asked and has_init and is_for_app(f"{prefix}agent-inject-containers", app.name):
            yield f"{field}[{prefix}agent-inject]", program
    if name := next((each.name for each in app.env if VAULT_VALUE.match(each.value)), ""):
        yield f"{app.path}.env[name={name}]", "Bank-Vaults"
    first = annotations.get(f"{TELEMETRY}container-names", template.spec.containers[0].name)
    for language in COPIED_AGENTS:
        is_asked = annotations.get(key := f"{TELEMETRY}inject-{language}", "").lower() not in (
            "",
            "false",
        )
        if is_asked and is_for_app(f"{TELEMETRY}{language}-container-names", first):
            yield f"{field}[{key}]", "OpenTelemetry"


def _not_held(facts: Facts) -> Iterator[Prediction]:
    workload = facts.workload
    if workload.unrollable and workload.spec.update_strategy.type != "OnDelete":
        why, remedy = f"no release is held: {workload.unrollable}", "use the HotUpgrade's steps"
        yield Prediction("", why, remedy, id=CauseId.ROLLOUT_PAUSED)
    if workload.spec.replicas == 0:
        why = "is 0, so a release finds no pod to keep"
        yield Prediction("spec.replicas", why, warning=True, id=CauseId.NO_RUNNING_POD)


def _only_on_nodes(facts: Facts) -> Iterator[Prediction]:
    """A running pod asks the registry what a tag names, whatever the app's policy is."""
    app = facts.app
    if app.image_pull_policy == "Never" and "@" not in app.image:
        why, remedy = (
            "is Never, so no registry may have the image",
            "push it, and remove the policy",
        )
        field = f"{app.path}.imagePullPolicy"
        yield Prediction(
            field, why, remedy, id=CauseId.CANNOT_PULL, words="imagePullPolicy is Never"
        )


def _script_in_volume(facts: Facts) -> Iterator[Prediction]:
    """Follows the same rule as findOldPaths in the launcher's package imagediff."""
    command = (*(facts.app.command or facts.spec.command), *facts.app.args)
    words = [*command[:1], *re.findall(r"[\w./-]+", " ".join(command[1:]))]
    is_known = bool(facts.app.command or facts.spec.command)  # else the image's program is first
    for at, word in enumerate(words if facts.scope is OciScope.PATH else ()):
        after_shell = at > 0 and PurePosixPath(words[at - 1]).name in SHELLS
        is_script = (at == 0 and is_known) or word.endswith(".sh") or after_shell
        mounts = (each.mount_path for each in facts.app.volume_mounts)
        if is_script and any(map(PurePosixPath(word).is_relative_to, mounts)):
            why = f"starts {word} in a volume, which cannot be searched for paths of the old files"
            short = "it starts a script in a volume"
            yield Prediction(
                facts.app.path, why, "use scope Image", False, CauseId.IMAGE_DIFFERS, short
            )
            return


def _fixed_values(facts: Facts) -> Iterator[tuple[str, str]]:
    """Yields the values that no hot upgrade can change, with their fields."""
    pod, template = facts.pod, facts.workload.spec.template
    restarts = bool(OF_TEMPLATE.intersection(facts.spec.restart_on))
    written = pod_of(template)["spec"]["containers"] if restarts and facts.app.env else ()
    apps = (each for each in written if each["name"] == facts.app.name)
    replaceable = {name for app in apps for name in replaceable_variables(app)}
    for each in (*pod.containers, *pod.init_containers):
        if each.image != facts.app.image:
            yield f"{each.path}.image", each.image
        yield f"{each.path}.command", " ".join(each.command)
        yield f"{each.path}.args", " ".join(each.args)
        for variable in each.env:
            if not (each is facts.app and variable.name in replaceable):
                yield f"{each.path}.env[name={variable.name}]", variable.value
    for key, text in template.metadata.annotations.items():
        if not (restarts and key.startswith(CHECKSUM)):
            yield f"spec.template.metadata.annotations[{key}]", text


def _repeated_version(facts: Facts) -> Iterator[Prediction]:
    """A release changes each place that has the app's image or tag, and a hot upgrade can change
    only some of them."""
    app, (has_tag, why) = facts.app, _search_for_tag(facts)
    for each in facts.pod.containers:
        if each is not app and each.image == app.image != "":
            text = "is the app's, and only a new pod gets it"
            remedy = "give it an image of its own, if it need not change with the app"
            words = "a sidecar has the app's image"
            yield Prediction(
                f"{each.path}.image", text, remedy, False, CauseId.TEMPLATE_CHANGED, words
            )
    for field, text in _fixed_values(facts) if has_tag else ():
        if has_tag and has_tag(text):
            words, remedy = "its template repeats the version", "remove the version there"
            yield Prediction(field, why, remedy, id=CauseId.TEMPLATE_CHANGED, words=words)


def _search_for_tag(facts: Facts) -> tuple[Callable[[str], object] | None, str]:
    """Returns a function that finds the image's tag in a text, and the message for a match. The
    function is None if any text might contain the tag by chance."""
    tag = tag_of(facts.app.image)
    if not RELEASE_TAG.fullmatch(tag):
        return None, ""
    number = tag.removeprefix("v")
    spelled = f"v?{re.escape(number)}" if RELEASE_TAG.fullmatch(number) else re.escape(tag)
    search = re.compile(rf"(?<![\w.]){spelled}(?![\w.])").search
    return search, f"has the version {tag}, so a release changes it too"
