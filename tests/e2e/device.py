"""Gives the node one device, with the program in device_plugin."""

from contextlib import contextmanager
from functools import partial

from tests.e2e.daemon import running
from tests.functional.launcher.sockets.unix_clients import connects
from tests.functional.launcher_process import go_build

PLUGINS = "/var/lib/kubelet/device-plugins"  # the cluster has its own /var/lib


@contextmanager
def offered_device(namespace, resource):
    """Yields the plugin's log."""
    log = namespace.cluster.layout.logs / "device-plugin.log"
    command = [str(go_build("tests/e2e/device_plugin", "device-plugin")), PLUGINS, resource]

    def is_offered():
        (node,) = namespace.cluster.list_all_namespaces("node")
        return node["status"]["allocatable"].get(resource) == "1"

    # An earlier test may just have restarted the kubelet, and the plugin registers only once.
    namespace.until("the kubelet takes plugins", partial(connects, f"{PLUGINS}/kubelet.sock"))
    with running(command, log, is_offered):
        yield log
