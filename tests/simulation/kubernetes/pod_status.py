"""What the kubelet knows of a container, and the status of a pod that it makes of that."""

from hotupgrade_api import clock
from hotupgrade_operator.objects.kube.timestamps import format_time


class Slot:
    """One container of a pod's spec, through all its runs. container: the last run.

    is_dead: its liveness probe has failed. is_wanted: the kubelet has stopped it for another image.
    is_abandoned: a kubelet has created it and ended, and the next one never starts it.
    """

    def __init__(self, spec):
        self.spec, self.container, self._before = spec, None, None
        self._restarts, self._names = -1, []
        self.is_ready = self.is_dead = self.is_wanted = self.is_backing_off = False
        self.is_abandoned = self.is_of_earlier_sandbox = False

    @property
    def runs(self):
        return self.container is not None and self.container.runs

    @property
    def has_succeeded(self):
        has_run = self.container is not None and not self.is_of_earlier_sandbox
        return has_run and self.container.exit_code == 0

    def begin(self, container):
        self._before, self.container = self.container, container
        self._restarts += 1
        self._names.append(container.name_of_image)
        self.is_ready = "readinessProbe" not in self.spec
        self.is_dead = self.is_wanted = self.is_backing_off = self.is_of_earlier_sandbox = False

    def back_off_left(self, seconds):
        """The first restart with each name of an image is at once."""
        if self._names[1:].count(self.spec["image"]) == 0:
            return 0.0
        return (self.container.finished_at - clock.now()).total_seconds() + seconds

    def status(self):
        container, last = self.container, self._before
        state = _state(container)
        if self.is_abandoned:
            state = {"waiting": {}}
        elif self.is_backing_off:
            state, last = {"waiting": {"reason": "CrashLoopBackOff"}}, container
        elif self.is_of_earlier_sandbox and not self.runs and container.exit_code == 0:
            state, last = {"waiting": {"reason": "PodInitializing"}}, container
        return {
            "name": self.spec["name"],
            "state": state,
            "lastState": _state(last) if last else {},
            "ready": self.runs and self.is_ready,
            "started": self.runs,
            "restartCount": self._restarts,
            "image": container.name_of_image,
            "imageID": container.image.id,
            "containerID": f"containerd://{container.id}",
        }


def is_sidecar(spec):
    return spec.get("restartPolicy") == "Always"


def pod_status(pod, seen, address, now):
    """seen: the statuses of the containers that have had one, by name."""
    spec = pod["spec"]

    def statuses(field):
        waiting = {"state": {"waiting": {"reason": "PodInitializing"}}, "restartCount": 0}
        names = (each["name"] for each in spec.get(field, ()))
        return [seen.get(name) or {"name": name, "ready": False, **waiting} for name in names]

    init, own = statuses("initContainers"), statuses("containers")
    sidecars = [
        s for s, c in zip(init, spec.get("initContainers", ()), strict=True) if is_sidecar(c)
    ]
    codes = [_exit_code(each) for each in init if each not in sidecars]
    is_initialized = all(code == 0 for code in codes)
    phase = "Running" if is_initialized and all("containerID" in c for c in own) else "Pending"
    if spec["restartPolicy"] == "Never":
        ends = [_exit_code(each) for each in own]
        if any(codes) or None not in ends:
            phase = "Failed" if any(codes) or any(ends) else "Succeeded"
    unready = " ".join(each["name"] for each in (*sidecars, *own) if not each["ready"])
    why = {
        "reason": "ContainersNotReady",
        "message": f"containers with unready status: [{unready}]",
    }
    before = {each["type"]: each for each in pod["status"].get("conditions", ())}

    def condition(name, is_true, more):
        made = {"type": name, "status": str(is_true)}
        is_same = before.get(name, {}).get("status") == made["status"]
        since = before[name]["lastTransitionTime"] if is_same else format_time(now)
        return made | {"lastTransitionTime": since} | ({} if is_true else more)

    conditions = [
        condition("Initialized", is_initialized, {"reason": "ContainersNotInitialized"}),
        condition("Ready", not unready, why),
        condition("ContainersReady", not unready, why),
        condition("PodScheduled", True, {}),
    ]
    names = (each["name"] for each in spec.get("ephemeralContainers", ()))
    status = {
        "phase": phase,
        "podIP": address,
        "qosClass": "Burstable",
        "conditions": conditions,
        "initContainerStatuses": init,
        "containerStatuses": own,
        "ephemeralContainerStatuses": [seen[name] for name in names if name in seen],
    }
    return {key: value for key, value in status.items() if value}


def _exit_code(status):
    return status["state"].get("terminated", {}).get("exitCode")


def _state(container):
    started = {"startedAt": format_time(container.started_at)}
    if container.runs:
        return {"running": started}
    ended = {"exitCode": container.exit_code, "reason": container.reason}
    ended |= {"finishedAt": format_time(container.finished_at), "message": container.message}
    return {"terminated": started | ended}
