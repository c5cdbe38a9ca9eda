"""Server configurations, the same for both ways. Each server answers requests without a backend."""

from pathlib import Path

from tests.third_party.envoy_config import answering as envoy_answering
from tests.third_party.envoy_config import envoy_config
from tests.third_party.nginx_config import answering as nginx_answering
from tests.third_party.nginx_config import nginx_config

HAPROXY = """\
global
  maxconn 1000
  stats socket {directory}/haproxy.sock level admin expose-fd listeners
defaults
  mode http
  timeout connect 5s
  timeout client 10s
  timeout server 10s
frontend in
  bind 127.0.0.1:{port}
  http-request return status 200 content-type text/plain string v1
"""

SWAP = """\
global
  maxconn 1000
  stats socket {directory}/swap.sock level admin
defaults
  mode http
  timeout connect 5s
  timeout client 10s
  timeout server 10s
frontend in
  bind 127.0.0.1:{port}
  default_backend app
backend app
  option redispatch
  server a 127.0.0.1:{first}
  server b 127.0.0.1:{second} disabled
"""


def nginx(directory: Path, port: int) -> Path:
    file = directory / "nginx.conf"
    server = nginx_answering(f"127.0.0.1:{port}")
    file.write_text(nginx_config(directory, server, connections=1024))
    return file


def envoy(directory: Path, port: int, admin: int) -> Path:
    file = directory / "envoy.yaml"
    file.write_text(envoy_config(port, envoy_answering("v1"), admin))
    return file


def write(template: str, directory: Path, name: str, **values: object) -> Path:
    file = directory / name
    file.write_text(template.format(directory=directory, **values))
    return file
