"""A stand-in for OpenShift's admission: the first SCC that admits every container fills in its
defaults. It has the rules of three SCCs for users, seccomp and capabilities."""

import copy

FIRST_UID = 1_000_650_000  # of the namespace's 10,000
RUNTIME_DEFAULT = {"type": "RuntimeDefault"}


def containers(pod):
    parts = ("initContainers", "containers", "ephemeralContainers")
    return [each for part in parts for each in pod["spec"].get(part, [])]


def effective(pod, container):
    return pod["spec"].get("securityContext", {}) | container.get("securityContext", {})


def constrained(pod, *granted):
    """The admitted pod, or None. granted: the SCCs of its ServiceAccount beside restricted-v2."""
    for name in ("anyuid", "restricted-v2", "nonroot-v2"):
        if name in ("restricted-v2", *granted) and _admits(name, tried := copy.deepcopy(pod)):
            tried["metadata"].setdefault("annotations", {})["openshift.io/scc"] = name
            return tried
    return None


def _admits(name, pod):
    own = pod["spec"].setdefault("securityContext", {})
    if name != "anyuid":
        own.setdefault("seccompProfile", RUNTIME_DEFAULT)
    if name == "restricted-v2" and own.setdefault("fsGroup", FIRST_UID) != FIRST_UID:
        return False
    return all(_admits_container(name, pod, each) for each in containers(pod))


def _admits_container(name, pod, container):
    asked = effective(pod, container)
    capabilities = asked.get("capabilities", {})
    dropped = {*capabilities.get("drop", ()), "MKNOD" if name == "anyuid" else "ALL"}
    defaults = {"capabilities": capabilities | {"drop": sorted(dropped)}}
    if name == "restricted-v2" and "runAsUser" not in asked:
        defaults["runAsUser"] = FIRST_UID
    container["securityContext"] = container.get("securityContext", {}) | defaults
    user = effective(pod, container).get("runAsUser")
    if capabilities.get("add"):
        return False
    if name == "anyuid":
        return "seccompProfile" not in asked
    return user != 0 if name == "nonroot-v2" else FIRST_UID <= user < FIRST_UID + 10_000
