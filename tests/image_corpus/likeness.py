"""What a user can see of the app's container, for a comparison with a new pod."""

from tests.e2e.cluster import Object
from tests.e2e.namespace import Namespace

BUSYBOX_PATH = "/inspect/busybox"  # some images have no shell
MEMORY_LIMITS = "/sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes"
PROBES = {
    "user": "id -u; id -G",
    "files": "pwd; cat /etc/release page.txt",
    "variables": "env | grep -v -e ^HOTUPGRADE_ -e ^HOSTNAME= | sort",
    "memory limit": f"cat {MEMORY_LIMITS}",
    "volumes": "cut -d' ' -f5 /proc/self/mountinfo | grep -v ^/hotupgrade/ | sort",
}
SEPARATOR = "<next>"
STARTED = "started code-"  # the apps log this with their version


def appearance(namespace: Namespace, pod: str) -> dict[str, object]:
    """By what is compared."""
    raw: Object = namespace.cluster.get("pod", namespace.name, pod) or {}
    spec, status = (
        next(each for each in containers if each["name"] == "web")
        for containers in (raw["spec"]["containers"], raw["status"]["containerStatuses"])
    )
    script = "".join(f"({probe}) 2>/dev/null; echo '{SEPARATOR}'; " for probe in PROBES.values())
    # Without a container's name, as users type it.
    found = namespace.kubectl("exec", pod, "--", BUSYBOX_PATH, "sh", "-c", script)
    return {
        "image in the spec": spec["image"].partition("@")[0],
        "image in the status": status["imageID"],
        "resources": spec["resources"],
        "QoS class": raw["status"]["qosClass"],
        "log": [line for line in namespace.kubectl("logs", pod).splitlines() if STARTED in line],
        **dict(zip(PROBES, found.split(f"{SEPARATOR}\n"), strict=False)),
    }


def differences(upgraded: dict[str, object], fresh: dict[str, object]) -> list[str]:
    unread = [f"cannot read the {name} of a new pod" for name in PROBES if not fresh.get(name)]
    return unread + [
        f"{name}: {upgraded.get(name)!r}, and in a new pod {value!r}"
        for name, value in fresh.items()
        if upgraded.get(name) != value
    ]
