"""Where an artifact's file for this pod's platform is, and the credentials for its server."""

import re
from dataclasses import dataclass, replace

from hotupgrade_agent.fetch.outbound import Outbound
from hotupgrade_agent.upgrade.failure import Failed
from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.artifact import Artifact, SecretRef, Source
from hotupgrade_api.http_url import HttpUrl, without_secrets
from hotupgrade_api.s3_url import s3_url

ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}  # by the kernel's name
PATH_END = re.compile(r"(?=[?#])|\Z")


@dataclass(frozen=True)
class File:
    source: Source
    sha256: str


def file_for(artifact: Artifact, machine: str) -> File:
    """Pure. machine: as in `uname -m`. Raises Failed."""
    if artifact.source is not None and artifact.sha256 is not None:
        return File(artifact.source, artifact.sha256)
    wanted = f"linux/{ARCHITECTURES.get(machine, machine)}"
    if (found := artifact.platforms.get(wanted)) is not None:
        return File(found.source, found.sha256)
    if not artifact.platforms:
        why = "artifact.source and sha256 are needed"
    else:
        has = ", ".join(artifact.platforms)
        why = f"artifact.platforms has {has}, and this pod's node is {wanted}: add it"
    raise Failed(FailureReason.UNSUPPORTED, f"cannot fetch: {why}")


@dataclass(frozen=True)
class Location:
    url: str
    outbound: Outbound

    @property
    def shown(self) -> str:
        """For messages."""
        return without_secrets(self.url, self.url)

    def beside(self, suffix: str) -> Location:
        """The file whose path has this suffix, with the same query."""
        return replace(self, url=PATH_END.sub(suffix, self.url, count=1))


def locate(source: Source, secret: SecretRef | None, outbound: Outbound) -> Location:
    """Raises Failed if the agent does not know this kind of source, or if the pod does not mount
    the Secret."""
    folder = outbound.secrets / secret.name if secret else None
    if folder and not folder.is_dir():
        why = f"the pod was created without Secret {folder.name} of spec.artifact.secretRef"
        raise Failed(FailureReason.NOT_HOT_CAPABLE, f"cannot fetch: {why}; a new pod has it")
    # Some modules are imported only here: most artifacts are public.
    if source.s3 is not None:
        from hotupgrade_agent.fetch.s3_access import s3_access  # noqa: PLC0415

        url = s3_url(source.s3)
        return Location(
            url, replace(outbound, access_to=s3_access(folder, HttpUrl.parse(url), outbound))
        )
    if source.http is None:
        raise Failed(FailureReason.UNSUPPORTED, "cannot fetch: the agent knows only http and s3")
    url = source.http.url
    if folder is None:
        return Location(url, outbound)
    from hotupgrade_agent.fetch.source_secret import access_with  # noqa: PLC0415

    return Location(url, replace(outbound, access_to=access_with(folder, HttpUrl.parse(url))))
