"""The references of the images, which are imported, not pulled."""

REGISTRY = "localhost/hotupgrade"
TAG = "e2e"


def reference(name: str, tag: str = TAG) -> str:
    return f"{REGISTRY}/{name}:{tag}"


PAUSE = reference("pause")
OPERATOR = reference("operator")
AGENT = reference("agent")
AGENT_NEWER = reference("agent", "newer")  # with a newer launcher
LAUNCHER = reference("launcher")
ARTIFACTS = reference("artifacts")
APP_V1 = reference("app", "v1")
APP_V5 = reference("app", "v5")  # for rolling updates by users
NGINX = reference("nginx")
