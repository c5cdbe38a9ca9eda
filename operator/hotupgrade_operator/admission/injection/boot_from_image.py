"""Builds the init containers of a new pod whose program comes out of a container image.

Boot installs the launcher and then stages the program. The image's container needs the launcher to
copy the program, so boot runs twice: before and after it.
"""

from hotupgrade_api import pod_layout as layout
from hotupgrade_api.agent_messages import BootConfig
from hotupgrade_api.image_copy import copy_name
from hotupgrade_api.store_records import CURRENT
from hotupgrade_operator.admission.injection import agent_user
from hotupgrade_operator.admission.injection.containers import with_boot_config
from hotupgrade_operator.admission.injection.file_containers import (
    image_container,
    variables_set_by_pod,
)
from hotupgrade_operator.objects.kube.resource import Object
from hotupgrade_operator.release.model.image_source import image_source

OPENSHIFT = "openshift.io/scc"  # an annotation that OpenShift sets before it calls webhooks


def with_image(
    pod: Object, boot: Object, config: BootConfig, app: Object, runner: str
) -> list[Object]:
    """Returns boot, preceded by the containers that it needs. `pod` and its container `app` are not
    injected yet. `image_container` explains `runner`."""
    source = image_source(config.artifact)
    if source is None:
        return [boot]
    image = image_container(
        layout.IMAGE_CONTAINER,
        source.ref,
        source.path,
        copy_name(source),
        agent_user.IMAGE_UID,
        runner,
    )
    take, command = image["command"][:2], image["command"][2:]
    # Init containers run again after a restart of the node.
    unless = ["--unless", f"{layout.STORE_PATH}/{CURRENT}"]
    store_and_no_token = [
        mount
        for mount in boot["volumeMounts"]
        if mount["name"] in (layout.STORE_VOLUME, layout.NO_TOKEN_VOLUME)
    ]
    image |= {
        "command": [*take, *unless, *command],
        "securityContext": _security(pod, boot),
        "resources": boot["resources"],
        "volumeMounts": store_and_no_token,
        **variables_set_by_pod(app),
    }
    install = {**with_boot_config(boot, BootConfig()), "name": layout.INSTALL_CONTAINER}
    install["env"] = [each for each in install["env"] if each["name"] != layout.ENV_RUNNING_VERSION]
    return [install, image, boot]


def _security(pod: Object, boot: Object) -> Object:
    """Returns boot's security context with boot's UID, which owns the store. If the pod names no
    UID, it comes from boot's image, or OpenShift adds it to each container."""
    user = agent_user.run_as_user(pod["spec"])
    by_pod = (pod["spec"].get("securityContext") or {}).get("runAsUser")
    annotations = pod.get("metadata", {}).get("annotations") or {}
    if user is not None or by_pod is not None or OPENSHIFT in annotations:
        return dict(boot["securityContext"])
    return {**boot["securityContext"], "runAsUser": agent_user.IMAGE_UID}
