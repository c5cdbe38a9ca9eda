"""Pure: the manifests of a story between releases."""

from tests.e2e import ledger
from tests.e2e.cluster import Object
from tests.e2e.manifests import GO, PORT, PROBE_SECONDS, SOME_CPU
from tests.stories.between import Between, Incident, Probe, Trait

SECRET, LIVE_PORT = "login", 8081
MEMORY = {"memory": "96Mi"}
PERIOD_SECONDS, FAILURES_OF_LIVENESS = 3, 3
AN_HOUR = 3600 // PERIOD_SECONDS  # in failures
# Without a startup probe, liveness must not fail because a busy machine starts the app late.
LIVENESS_DELAY_SECONDS = 30


def workload(story: Between, image: str, enabled: bool) -> Object:
    made = ledger.workload(story.shape, image, enabled)
    (app,) = made["spec"]["template"]["spec"]["containers"]
    del app["livenessProbe"]
    app |= _probes(story)
    app["ports"].append({"name": "live", "containerPort": LIVE_PORT})
    app["resources"] = _resources(story)
    # With a startup probe, nothing answers during a start, so liveness must wait for its end.
    late = (PORT, LIVE_PORT) if Trait.STARTUP in story.traits else (PORT,)
    values = {
        "PORTS": f"{PORT} {LIVE_PORT}",
        "LATE_PORTS": " ".join(map(str, late)),
        "FAILED_STARTS": str(story.failed_starts),
        "SETTING": "1",
    }
    app["env"] = [
        *app.get("env", []),
        *({"name": name, "value": value} for name, value in values.items()),
        {"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": SECRET, "key": "password"}}},
    ]
    return made


def hot_upgrade(story: Between) -> Object:
    made = ledger.hot_upgrade(story.shape)
    if Incident.UPGRADE in story.incidents:  # it also changes a variable
        made["spec"]["restartOn"] = ["PodTemplate"]
    return made


def _probes(story: Between) -> Object:
    ready = _probe(story.probe, PORT, "/")
    failures = AN_HOUR if Trait.PATIENT in story.traits else 1
    probes = {"readinessProbe": ready | {"failureThreshold": failures}}
    if Trait.STARTUP in story.traits:
        probes["startupProbe"] = ready | {"failureThreshold": AN_HOUR}
    if Trait.LIVENESS in story.traits:
        probes["livenessProbe"] = _probe(story.probe, LIVE_PORT, "/live") | {
            "failureThreshold": FAILURES_OF_LIVENESS,
            "initialDelaySeconds": 0 if Trait.STARTUP in story.traits else LIVENESS_DELAY_SECONDS,
        }
    return probes


def _probe(kind: Probe, port: int, path: str) -> Object:
    actions = {
        Probe.HTTP: {"port": port, "path": path},
        Probe.TCP: {"port": port},
        Probe.EXEC: {"command": [GO.program, "get", f"http://127.0.0.1:{port}{path}"]},
    }
    return {kind: actions[kind], "periodSeconds": PERIOD_SECONDS, "timeoutSeconds": PROBE_SECONDS}


def _resources(story: Between) -> Object:
    if Trait.GUARANTEED in story.traits:
        return {"limits": {"cpu": "100m", **MEMORY}}
    cpu = {"cpu": "300m"} if Trait.LARGE in story.traits else SOME_CPU
    limits = MEMORY if Incident.OUT_OF_MEMORY in story.incidents else {}
    return {"requests": {**cpu, "memory": "32Mi"}, "limits": limits}
