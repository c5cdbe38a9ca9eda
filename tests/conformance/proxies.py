"""Commands and configurations of proxies with a backend."""

from pathlib import Path

from tests.conformance.server import Place
from tests.third_party.envoy_config import address, envoy_config
from tests.third_party.nginx_config import nginx_config

NGINX_HTTP = """\
  map $http_upgrade $connection_upgrade {{ default upgrade; '' ''; }}
  upstream app {{ server 127.0.0.1:{backend}; keepalive 8; }}
"""
NGINX_SERVER = """
    listen 127.0.0.1:{port}{option};
    client_max_body_size 2m;
    location / {{
      proxy_pass http://app; proxy_http_version 1.1; proxy_next_upstream off;
      proxy_set_header Upgrade $http_upgrade;
      proxy_set_header Connection $connection_upgrade;
    }}
"""

HTTP_OPTIONS = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"

HAPROXY = """\
global
  maxconn 1000
  stats socket {directory}/haproxy.sock mode 600 level admin
defaults
  mode http
  timeout connect 5s
  timeout client 30s
  timeout server 30s
  timeout tunnel 60s
frontend in
  bind 127.0.0.1:{port}
  default_backend app
backend app
  server app 127.0.0.1:{backend}
"""


def _write(name: str, text: str, place: Place) -> str:
    file = place.directory / name
    file.write_text(text)
    return str(file)


def nginx(folder: Path, place: Place, option: str = "") -> list[str]:
    server = NGINX_SERVER.format(port=place.port, option=option)
    http = NGINX_HTTP.format(backend=place.backend)
    text = nginx_config(place.directory, server, http, daemon="off")
    start = ["-c", _write("nginx.conf", text, place), "-e", f"{place.directory}/start.log"]
    return [f"{folder}/usr/sbin/nginx", *start]


def nginx_reuseport(folder: Path, place: Place) -> list[str]:
    return nginx(folder, place, " reuseport")


def haproxy(folder: Path, place: Place) -> list[str]:
    """A master with workers, as in the image of HAProxy."""
    config = _write("haproxy.cfg", HAPROXY.format(**vars(place)), place)
    return [f"{folder}/usr/sbin/haproxy", "-W", "-db", "-f", config]


def envoy(folder: Path, place: Place, **cluster: object) -> list[str]:
    """Without hot restart, because two Envoys would share memory. cluster: more fields of it."""
    backend = {"endpoint": {"address": address(place.backend)}}
    endpoints = {"cluster_name": "app", "endpoints": [{"lb_endpoints": [backend]}]}
    text = envoy_config(
        place.port,
        {"route": {"cluster": "app", "timeout": "30s"}},
        upgrade_configs=[{"upgrade_type": "websocket"}],
        clusters=[{"name": "app", "load_assignment": endpoints, **cluster}],
    )
    config = _write("envoy.yaml", text, place)
    options = ["--disable-hot-restart", "--concurrency", "2", "--log-level", "error"]
    return [f"{folder}/envoy/_bin/envoy", "-c", config, *options]


def envoy_for_grpc(folder: Path, place: Place) -> list[str]:
    options = {
        "@type": f"type.googleapis.com/{HTTP_OPTIONS}",
        "explicit_http_config": {"http2_protocol_options": {}},
    }
    return envoy(folder, place, typed_extension_protocol_options={HTTP_OPTIONS: options})
