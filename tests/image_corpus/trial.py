"""Deploys the first image of a case, sets the second one, and compares with a new pod."""

import uuid
from dataclasses import dataclass
from pathlib import Path

from hotupgrade_api.resource import API_VERSION, GROUP, KIND, LABEL_NAME
from tests.cluster.images.image import ENVIRONMENT, Image
from tests.cluster.images.layer import Entry, layer_of, write_layer
from tests.e2e.cluster import Object
from tests.e2e.manifests import PORT
from tests.e2e.namespace import Namespace
from tests.e2e.registry import PULL_SECRET, Registry, pull_secret
from tests.e2e.workload import UPGRADE_SECONDS, response
from tests.image_corpus.cases import Case
from tests.image_corpus.layouts import Content


@dataclass(frozen=True)
class Outcome:
    """ready: the message of the condition. fresh: the answer of a pod without hotupgrade."""

    hot: bool
    ready: str
    answers: set[str]
    fresh: str

    def problem(self, case: Case) -> str:
        """Empty if the case has ended as it must."""
        if self.answers != {self.fresh}:
            return f"the pods answer {sorted(self.answers)}, and a new one {self.fresh!r}"
        if self.hot != case.hot or case.says not in self.ready:
            return f"Ready says: {self.ready}"
        return ""


def try_case(case: Case, namespace: Namespace, registry: Registry) -> Outcome:
    """namespace: without pod security, which most images do not meet as they are."""
    old, new = case.images()
    first, second = _push(old, registry), _push(new, registry)
    namespace.apply(pull_secret(), _hot_upgrade())
    namespace.until("the operator sees it", lambda: namespace.conditions("web"))
    fresh = {"apiVersion": "v1", "kind": "Pod", **_template("fresh", second, new)}
    namespace.apply(_deployment(first, old), fresh)
    before = _settled(namespace, "")
    namespace.kubectl("set", "image", "deployment/web", f"web={second}")
    after = _settled(namespace, second)
    return Outcome(
        hot=after == before,
        ready=namespace.conditions("web")["Ready"].message,
        answers={response(pod, new.path) for pod in namespace.pods("web")},
        fresh=response(namespace.ready_pod("fresh"), new.path),
    )


def _settled(namespace: Namespace, image: str) -> set[str]:
    """The pods' UIDs, once they run the followed image. image: empty for the first one."""

    def uids() -> set[str]:
        status, pods = namespace.status("web"), namespace.pods("web")
        ready = any(c.type == "Ready" and c.status == "True" for c in status.conditions)
        done = ready and status.image.ref == image and all(p.ready and p.revision for p in pods)
        return {pod.uid for pod in pods} if done else set()

    return namespace.until(f"the pods run {image or 'the first image'}", uids, UPGRADE_SECONDS)


def _push(content: Content, registry: Registry) -> str:
    tag = uuid.uuid4().hex[:8]
    file = registry.folder / f"{tag}.tar"
    write_layer(file, [_entry(content, *each) for each in sorted(content.files.items())])
    image = Image(
        "web",
        (*content.base, layer_of(file)),
        content.command,
        user=f"{content.user}:{content.user}",
        environment={**ENVIRONMENT, **content.variables},
        work_dir=content.home,
        volumes=content.volumes,
    )
    return registry.push_image(tag, image)


def _entry(content: Content, path: str, data: bytes) -> Entry:
    mode = 0o755 if data.startswith((b"#!", b"\x7fELF")) else 0o644
    owner = content.user if Path(path).is_relative_to(content.home) else 0
    return Entry(path[1:], data, 0o600 if path.endswith("setting.txt") else mode, owner=owner)


def _hot_upgrade() -> Object:
    """The README's, with short waits."""
    spec = {
        "workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
        "artifact": {"source": {"oci": {}}},
        "handoff": {"rollbackWindowSeconds": 1, "drainSeconds": 1},
    }
    return {
        "apiVersion": f"{GROUP}/{API_VERSION}",
        "kind": KIND,
        "metadata": {"name": "web"},
        "spec": spec,
    }


def _deployment(image: str, content: Content) -> Object:
    template = _template("web", image, content)
    template["metadata"] = {"labels": {"app": "web", LABEL_NAME: "web"}}
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": "web"}}, "template": template}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "web"},
        "spec": spec,
    }


def _template(app: str, image: str, content: Content) -> Object:
    probe = {
        "httpGet": {"path": content.path, "port": PORT},
        "periodSeconds": 1,
        "timeoutSeconds": 10,
    }
    container = {
        "name": "web",
        "image": image,
        "command": list(content.command),
        "readinessProbe": probe,
    }
    spec = {
        "containers": [container],
        "imagePullSecrets": [{"name": PULL_SECRET}],
        "terminationGracePeriodSeconds": 1,
    }
    return {"metadata": {"name": app, "labels": {"app": app}}, "spec": spec}
