"""Secrets of private artifacts: which containers mount them, and what older pods lack."""

from dataclasses import replace

import pytest

from hotupgrade_api import pod_layout as layout
from hotupgrade_api.artifact import Artifact, HttpSource, SecretRef, Source
from hotupgrade_api.boot_config import BootConfig
from hotupgrade_operator.admission.injection.inject import inject, without_injection
from tests.worlds.admitted_pods import Pod, by_name, pod, record, what
from tests.worlds.examples import assessed, spec

FOLDER = layout.SECRET_DIR


def private(name: str) -> Artifact:
    source = Source(http=HttpSource(url="https://a.example.com/web"))
    return Artifact(source=source, sha256="a" * 64, secret_ref=SecretRef(name=name))


def injected(wanted: Artifact | None, first: Artifact | None = None) -> Pod:
    """first: the artifact that the pod starts with."""
    boot = BootConfig(revision="r1", artifact=first)
    return inject(pod(), replace(what(artifact=wanted), boot=boot))


def mounted(container: Pod) -> list[str]:
    paths = [mount["mountPath"] for mount in container["volumeMounts"]]
    return [path.removeprefix(f"{FOLDER}/") for path in paths if path.startswith(FOLDER)]


@pytest.mark.parametrize(
    ("wanted", "first", "names"),
    [
        (private("new"), None, ["new"]),
        (private("new"), private("new"), ["new"]),
        (private("new"), private("old"), ["new", "old"]),
        (None, private("old"), ["old"]),
        (private("../old"), None, []),  # the API server would reject the pod
        (None, None, []),
    ],
)
def test_boot_and_agent_mount_the_secrets_and_the_app_does_not(
    wanted: Artifact | None, first: Artifact | None, names: list[str]
) -> None:
    after = injected(wanted, first)
    for container in (layout.BOOT_CONTAINER, layout.AGENT_CONTAINER):
        assert mounted(by_name(after["spec"]["initContainers"], container)) == names
    assert mounted(after["spec"]["containers"][0]) == []
    volumes = [v["secret"] for v in after["spec"]["volumes"] if "secret" in v]
    assert volumes == [{"secretName": name, "optional": True} for name in names]
    assert record(after).secrets == names
    assert without_injection(after)["spec"]["volumes"] == []


@pytest.mark.parametrize(
    ("made_for", "wanted", "capable"),
    [
        (None, private("new"), False),
        (private("old"), private("new"), False),
        (private("new"), private("new"), True),
        (private("new"), None, True),
    ],
)
def test_pod_without_the_secret_cannot_be_upgraded_hot(
    made_for: Artifact | None, wanted: Artifact | None, capable: bool
) -> None:
    found = assessed(spec(wanted), record=record(injected(made_for)))
    assert found.hot_capable is capable
    assert capable or "without Secret new of spec.artifact.secretRef" in found.reason
