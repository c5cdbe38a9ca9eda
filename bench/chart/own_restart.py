"""The app's own restart: from its stop signal to its exit, plus from the start of the new version
to its first good answer.

One pod has a container for each image, with the chart's volumes, settings and limits. A shell in
each stops or starts the app on request. So the figure includes the entrypoint and an upgrade of the
data, but no time of the kubelet, no probe, no hook and no idle connection.
"""

import json
import os
import time
from dataclasses import dataclass

import yaml

from bench.chart.client import DOWN, UP
from bench.chart.installation import CannotMeasure, Installation, Object
from bench.chart.table import Restart
from bench.new_connections import REST_SECONDS
from hotupgrade_api.image_status import ImageConfig
from hotupgrade_kubectl.client.registry import CannotReadImage, read_config

NEXT, FOLDER = "bench-next", "/bench-restart"
TIMERS = ("startupProbe", "readinessProbe", "livenessProbe", "lifecycle")
# In a container's command, the kubelet replaces $$ with $.
RUN_OLD = f"""mkfifo {FOLDER}/ended {FOLDER}/start
sh -c 'echo $$$$ >{FOLDER}/pid; exec "$@"' sh "$@"
echo >{FOLDER}/ended
exec sleep 86400"""
RUN_NEW = f"""until [ -p {FOLDER}/start ]; do sleep 1; done
read line <{FOLDER}/start
exec "$@" """
# These act only after a line of input, so that no figure includes the start of `kubectl exec`.
STOP = f"""read pid <{FOLDER}/pid; echo; read line
eval "$1" >&2 && read line <{FOLDER}/ended && echo"""
START = f"echo; read line; echo >{FOLDER}/start"


def changed_container(old: Object, new: Object) -> tuple[Object, Object]:
    """The app's container in two pod specs: the only one whose image differs."""
    pairs = zip(old["containers"], new["containers"], strict=False)
    changed = [(before, after) for before, after in pairs if before["image"] != after["image"]]
    if len(changed) != 1:
        why = f"--old and --new change the image of {len(changed)} containers: must be 1"
        raise CannotMeasure(why)
    return changed[0]


def with_both_versions(
    pod: Object, new_pod: Object, configs: tuple[ImageConfig, ImageConfig]
) -> Object:
    """A pod spec that runs the old version, and has the new one ready to start."""
    old, new = changed_container(pod, new_pod)
    first, second = _in_shell(old, configs[0], RUN_OLD), _in_shell(new, configs[1], RUN_NEW)
    if hook := (old.get("lifecycle") or {}).get("postStart"):  # it may prepare the data
        first["lifecycle"] = {"postStart": hook}
    second |= {"name": NEXT, "ports": []}
    return {
        **pod,
        "containers": [*(first if each is old else each for each in pod["containers"]), second],
        "volumes": [*(pod.get("volumes") or ()), {"name": NEXT, "emptyDir": {}}],
        "terminationGracePeriodSeconds": 1,  # the shells ignore SIGTERM
    }


def _in_shell(container: Object, config: ImageConfig, script: str) -> Object:
    command = container.get("command") or config.command(bool(container.get("args"))) or ()
    mounts = [*(container.get("volumeMounts") or ()), {"name": NEXT, "mountPath": FOLDER}]
    kept = {key: value for key, value in container.items() if key not in TIMERS}
    return {**kept, "command": ["sh", "-c", script, "sh", *command], "volumeMounts": mounts}


@dataclass
class OwnRestart:
    copy: Installation
    _container: str = ""
    _stop: str = ""
    _objects: str = ""

    def prepare(self) -> None:
        objects, workload = self._render(self.copy.options.old)
        template = workload["spec"]["template"]
        new_pod = self._render(self.copy.options.new)[1]["spec"]["template"]["spec"]
        old, new = changed_container(template["spec"], new_pod)
        try:
            before, after = (read_config(each["image"], "amd64", os.environ) for each in (old, new))
        except CannotReadImage as error:
            raise CannotMeasure(str(error)) from error
        template["spec"] = with_both_versions(template["spec"], new_pod, (before, after))
        if "replicas" in workload["spec"]:
            workload["spec"]["replicas"] = 1
        signal = (old.get("lifecycle") or {}).get("stopSignal") or before.stop_signal or "TERM"
        self._container = old["name"]
        self._stop = self.copy.options.stop or f'kill -{signal.removeprefix("SIG")} "$pid"'
        self._objects = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
        self.copy.create(objects)
        self.copy.settle()

    def _render(self, image: str) -> tuple[list[Object], Object]:
        """The chart's objects, and the workload among them."""
        text = self.copy.helm("template", image, "--no-hooks", "--skip-tests")
        objects = [each for each in yaml.safe_load_all(text) if each]
        named = {f"{each['kind'].lower()}/{each['metadata']['name']}": each for each in objects}
        if self.copy.workload not in named:
            raise CannotMeasure(f"the chart has no {self.copy.workload}, only {', '.join(named)}")
        return objects, named[self.copy.workload]

    def measure(self) -> Restart:
        copy = self.copy
        shell = (copy.pods()[0]["metadata"]["name"], self._container, "sh", "-c")
        time.sleep(REST_SECONDS)
        with copy.session(*shell, STOP, "sh", self._stop) as stop:
            stop.line()
            signalled = time.monotonic()
            stop.send("")
            stop.line()
            stop_seconds = time.monotonic() - signalled
        with copy.client("wait", copy.options.timeout, copy.options.restart_post) as client:
            if client.line() != DOWN:
                why = "the server still answers after its command has ended"
                raise CannotMeasure(f"{why}: name a command that stops it with --stop")
            with copy.session(*shell, START) as start:
                start.line()
                started = time.monotonic()
                start.send("")
                client.until(UP)
                return Restart(stop_seconds, time.monotonic() - started)

    def finish(self) -> None:
        if self._objects:  # Helm does not know them, and some may be outside of the namespace
            delete = ("kubectl", "delete", "--filename=-", "--wait=false")
            self.copy.run(*delete, stdin=self._objects, check=False)
