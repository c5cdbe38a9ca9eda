"""Tells a container with the new image which variables the pod sets for the app.

The image's other variables come along with the program. So the container gets the names of the
pod's variables, with a prefix that keeps them from having an effect there. For a followed image,
it also gets today's values of ConfigMaps and Secrets: the kubelet reads them, not the operator.
"""

from typing import Any

import msgspec

from hotupgrade_api.image_copy import POD_SETTINGS, SET_BY_POD
from hotupgrade_api.launcher_commands import PodSettings
from hotupgrade_operator.kube.env_expansion import literal, references

Object = dict[str, Any]

SOURCES = ("configMapRef", "secretRef")
KEYS = ("configMapKeyRef", "secretKeyRef")


def variables_set_by_pod(app: Object) -> Object:
    """`env` and `envFrom` of the container. app: that of the pod."""
    env = [{"name": SET_BY_POD + each["name"]} for each in _own(app)]
    env_from = [_renamed(each) for each in app.get("envFrom") or []]
    found = {"env": env, "envFrom": env_from}
    return {name: variables for name, variables in found.items() if variables}


def variables_with_values(app: Object) -> Object:
    """The same, with the values that come from ConfigMaps and Secrets."""
    keys = {each["name"]: _optional(each.get("valueFrom") or {}, KEYS) for each in _own(app)}
    texts = [each.get("value") or "" for each in _own(app)]
    texts += [*(app.get("command") or []), *(app.get("args") or [])]
    texts += [mount.get("subPathExpr") or "" for mount in app.get("volumeMounts") or []]
    settings = PodSettings(
        literal=[name for name, key in keys.items() if not key],
        keys=[name for name, key in keys.items() if key],
        prefixes=[each.get("prefix") or "" for each in app.get("envFrom") or []],
        expanded=sorted({name for text in texts for name in references(text)}),
    )
    env: list[Object] = [
        {"name": SET_BY_POD + name, **({"valueFrom": key} if key else {})}
        for name, key in keys.items()
    ]
    env.append({"name": POD_SETTINGS, "value": literal(msgspec.json.encode(settings).decode())})
    return {**variables_set_by_pod(app), "env": env}


def _own(app: Object) -> list[Object]:
    return [each for each in app.get("env") or [] if not each["name"].startswith("HOTUPGRADE_")]


def _renamed(source: Object) -> Object:
    return {"prefix": SET_BY_POD + (source.get("prefix") or ""), **_optional(source, SOURCES)}


def _optional(source: Object, kinds: tuple[str, ...]) -> Object:
    """The object may have been deleted since the pod started."""
    return {kind: {**source[kind], "optional": True} for kind in kinds if source.get(kind)}
