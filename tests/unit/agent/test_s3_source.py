"""The URL of an object in a bucket, and the signature of the request for it."""

from datetime import UTC, datetime

import pytest

from hotupgrade_agent.fetch.aws_signature import AwsCredentials, signed_headers
from hotupgrade_agent.fetch.s3_access import region_of
from hotupgrade_api.artifact import S3Source
from hotupgrade_api.http_url import HttpUrl
from hotupgrade_api.s3_url import s3_url

AWS = "s3.eu-central-1.amazonaws.com"


@pytest.mark.parametrize(
    ("endpoint", "bucket", "key", "url"),
    [
        ("minio:9000", "releases", "web", "https://minio:9000/releases/web"),
        ("http://[::1]:9000/", "releases", "/a//b", "http://[::1]:9000/releases//a//b"),
        (AWS, "releases", "a b/ü+1", f"https://releases.{AWS}/a%20b/%C3%BC%2B1"),
        (AWS, "releases.example", "web", f"https://{AWS}/releases.example/web"),
        (f"releases.{AWS}", "releases", "web", f"https://releases.{AWS}/web"),
        ("https://releases.oss.example.com", "releases", "w", "https://releases.oss.example.com/w"),
    ],
)
def test_bucket_is_where_the_server_wants_it(
    endpoint: str, bucket: str, key: str, url: str
) -> None:
    assert s3_url(S3Source(endpoint=endpoint, bucket=bucket, key=key)) == url


@pytest.mark.parametrize(
    ("endpoint", "why"),
    [
        ("https://a/b", "has a path"),
        ("ftp://a", "not an http or https URL"),
        ("a:99999", "host or port is not valid"),
        ("https://", "host or port is not valid"),
    ],
)
def test_endpoint_that_is_no_server_is_an_error(endpoint: str, why: str) -> None:
    with pytest.raises(ValueError, match=why):
        s3_url(S3Source(endpoint=endpoint, bucket="b", key="k"))


@pytest.mark.parametrize(
    ("token", "names", "signature"),
    [
        ("", "", "672f443a48494c749ea642e3c8bdccb438082b3c25e98e13d66d1a1970ef1734"),
        (
            "temporary",
            ";x-amz-security-token",
            "3410b67217c9cf1e4c4fcca4fbecfbd627d0f1afce0fb459f2575bdc0d68bb02",
        ),
    ],
)
def test_signature_is_that_of_botocore(token: str, names: str, signature: str) -> None:
    url = HttpUrl.parse(s3_url(S3Source(endpoint=AWS, bucket="releases", key="a b/ü+1")))
    credentials = AwsCredentials("AKIDEXAMPLE", "s3cret", token)
    now = datetime(2026, 1, 2, 3, 4, 5, tzinfo=UTC)
    headers = signed_headers(url, "eu-central-1", credentials, now)
    assert headers["x-amz-date"] == "20260102T030405Z"
    assert headers.get("x-amz-security-token", "") == token
    assert headers["Authorization"] == (
        "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20260102/eu-central-1/s3/aws4_request, "
        f"SignedHeaders=host;x-amz-content-sha256;x-amz-date{names}, Signature={signature}"
    )


@pytest.mark.parametrize(
    ("host", "configured", "region"),
    [
        (f"releases.{AWS}", "us-west-2", "eu-central-1"),
        ("s3.dualstack.us-west-2.amazonaws.com", "", "us-west-2"),
        ("s3-fips.us-gov-west-1.amazonaws.com", "", "us-gov-west-1"),
        ("s3.cn-north-1.amazonaws.com.cn", "", "cn-north-1"),
        ("s3.amazonaws.com", "", "us-east-1"),
        ("minio", "here", "here"),
    ],
)
def test_region_is_that_of_the_server(host: str, configured: str, region: str) -> None:
    assert region_of(host, configured) == region
