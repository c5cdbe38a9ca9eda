"""Reads from the app's command which file an artifact replaces, and which program runs it."""

import posixpath

from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.init_command import WRAPPERS
from hotupgrade_operator.objects.kube.pod_template import Container
from hotupgrade_operator.objects.records.image_container import runner_in_image
from hotupgrade_operator.objects.workload import Workload


def replaced_path(spec: HotUpgradeSpec, workload: Workload) -> str:
    """Returns the word of the command that the artifact replaces, if the template tells."""
    if spec.artifact is not None and spec.artifact.replaces:
        return spec.artifact.replaces
    app = workload.app(spec.container)
    words = command_words(spec, app) if app.name else None
    return words[0] if words else ""


def named_path(spec: HotUpgradeSpec, workload: Workload) -> str:
    """Returns the path to take out of a named image, if the template tells. A wrapper at the start
    of the command is skipped."""
    path = replaced_path(spec, workload)
    if posixpath.basename(path) not in WRAPPERS or (spec.artifact and spec.artifact.replaces):
        return path
    words = command_words(spec, workload.app(spec.container)) or []
    behind = words[words.index("--") + 1 :] if "--" in words else words[1:]
    return next((word for word in behind[:1] if posixpath.basename(word) not in WRAPPERS), "")


def runner(spec: HotUpgradeSpec, workload: Workload) -> str:
    """Returns the program that runs the container's folder, as `runner_in_image` says."""
    app = workload.app(spec.container)
    words = command_words(spec, app) if app.name else None
    return runner_in_image(words[0], app.environment.values) if words else ""


def command_words(spec: HotUpgradeSpec, app: Container) -> list[str] | None:
    """Returns None if the template does not tell the command."""
    command = app.command or tuple(spec.command)
    return app.environment.words([*command, *app.args]) if command else None
