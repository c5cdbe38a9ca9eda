"""Signs the requests for objects in a bucket, with credentials of a Secret or of the pod."""

import os
import re
from dataclasses import replace
from pathlib import Path

from hotupgrade_agent.fetch.aws_identity import pod_credentials
from hotupgrade_agent.fetch.aws_signature import AwsCredentials, signed_headers
from hotupgrade_agent.fetch.outbound import Access, AccessTo, Outbound
from hotupgrade_agent.fetch.source_secret import http_access, read_secret
from hotupgrade_api import clock
from hotupgrade_api.http_secret import Values, text_of
from hotupgrade_api.http_url import HttpUrl

ACCESS_KEY, SECRET_KEY = "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"
SESSION_TOKEN, REGION = "AWS_SESSION_TOKEN", "AWS_REGION"
DEFAULT_REGION = "us-east-1"
# Such as s3.eu-central-1.amazonaws.com and s3.dualstack.eu-central-1.amazonaws.com.
AWS_HOST = re.compile(r"(?:.*\.)?s3(?:-fips)?(?:\.dualstack)?\.([a-z0-9-]+)\.amazonaws\.com(\.cn)?")


def s3_access(folder: Path | None, source: HttpUrl, outbound: Outbound) -> AccessTo:
    """folder: of the mounted Secret; None: the artifact names none. Only the source's own server
    gets signatures."""

    async def access_to(url: HttpUrl) -> Access:
        secret = read_secret(folder) if folder else {}
        # Of the keys for http, only those for TLS apply.
        access = replace(http_access(secret), headers={})
        if url.origin != source.origin:
            return Access(ca_bundle=access.ca_bundle)
        region = region_of(source.host, text_of(secret, REGION) or os.environ.get(REGION, ""))
        found = secret_credentials(secret) or await pod_credentials(os.environ, region, outbound)
        if found is None:
            raise ValueError(
                f"there are no credentials: set {ACCESS_KEY} and {SECRET_KEY} in the Secret of "
                "spec.artifact.secretRef, or give the pod's ServiceAccount an IAM role"
            )
        return replace(access, headers=signed_headers(url, region, found, clock.now()))

    return access_to


def region_of(host: str, configured: str) -> str:
    """The region in the name of an AWS host counts more than a configured one."""
    found = AWS_HOST.fullmatch(host)
    return found[1] if found else configured or DEFAULT_REGION


def secret_credentials(secret: Values) -> AwsCredentials | None:
    """None if the Secret has none. Raises ValueError."""
    access, key = text_of(secret, ACCESS_KEY), text_of(secret, SECRET_KEY)
    if bool(access) != bool(key):
        has, lacks = (ACCESS_KEY, SECRET_KEY) if access else (SECRET_KEY, ACCESS_KEY)
        raise ValueError(f"the Secret has {has} without {lacks}: must have both or neither")
    return AwsCredentials(access, key, text_of(secret, SESSION_TOKEN)) if access else None
