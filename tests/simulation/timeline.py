"""Pure: a line of the timeline for a change of an object, with what a reader needs of it."""

from hotupgrade_api.resource import LABEL_HELD, LABEL_REVISION
from hotupgrade_operator.objects.records.hold import ANNOTATION_STATE
from tests.simulation.kubernetes.api_server import is_ready, is_terminating


def describe(change):
    """Empty if nothing of that has changed."""
    summary = SUMMARIES.get(change.plural)
    if summary is None:
        return ""
    name = f"{change.object['kind']} {change.object['metadata']['name']}"
    if change.type == "DELETED":
        return f"{name} is gone"
    before, after = summary(change.before) if change.before else {}, summary(change.object)
    news = [f"{key}={value}" for key, value in after.items() if value != before.get(key, "")]
    return f"{name}{'' if change.before else ' is new'}: {' '.join(news)}" if news else ""


def _pod(pod):
    spec, labels = pod["spec"], pod["metadata"].get("labels", {})
    return {
        **{each["name"]: _short(each["image"]) for each in spec["containers"]},
        "added": " ".join(each["name"] for each in spec.get("ephemeralContainers", ())[-1:]),
        "revision": labels.get(LABEL_REVISION, ""),
        "hash": labels.get("controller-revision-hash", ""),
        "ready": is_ready(pod) or "",
        "terminating": is_terminating(pod) or "",
    }


def _workload(found):
    meta, spec = found["metadata"], found["spec"]
    is_held = LABEL_HELD in meta.get("labels", {})
    return {
        "image": _short(spec["template"]["spec"]["containers"][0]["image"]),
        "replicas": spec.get("replicas", ""),
        "hold": meta.get("annotations", {}).get(ANNOTATION_STATE, "New") if is_held else "",
    }


def _hot_upgrade(found):
    status = found.get("status", {})
    conditions = {each["type"]: each for each in status.get("conditions", ())}
    ready = conditions.get("Ready", {})
    return {
        "phase": status.get("phase", ""),
        "started": status.get("started", {}).get("revision", ""),
        "Ready": f"{ready['status']} {ready['reason']} ({ready['message']})" if ready else "",
    }


def _short(image):
    name, _, digest = image.partition("/")[2].partition("@sha256:")
    return f"{name}@{digest[:6]}" if digest else name


SUMMARIES = {"pods": _pod, "hotupgrades": _hot_upgrade} | dict.fromkeys(
    ("deployments", "replicasets", "statefulsets", "daemonsets"), _workload
)
