"""Says how a hot upgrade handles each field of a workload and an image, so that none is forgotten.

The rows are about a field that is present. A release that changes more of the pod template than the
app's image, also in init containers, is never held (admission/holds/changed_workload.py). A
contract test compares the rows with Kubernetes' schemas.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from hotupgrade_operator.release.model.causes import CauseId as Id


@dataclass(frozen=True)
class Honoured:
    test: str  # the test that shows it: a file below tests/, or a function


@dataclass(frozen=True)
class NotApplicable:
    why: str


@dataclass(frozen=True)
class Checked:
    """Some values or all are an obstacle. `test` shows that the other values are honoured."""

    cause: Id  # of a row in table.py
    test: str = ""


Verdict = Honoured | NotApplicable | Checked

NETWORK_VOLUMES = ("nfs", "cephfs", "glusterfs", "azureFile", "quobyte")  # many nodes write them

_PARTS = NotApplicable("its fields have rows of their own")
_SAME_POD = NotApplicable("it applies to the pod, which stays, and a new pod would get the same")
_SAME_CONTAINER = NotApplicable("the new process inherits it from the container")
_CONTROLLER = NotApplicable("the workload's controller goes on creating and deleting pods by it")
_AVAILABLE = Checked(Id.MAX_UNAVAILABLE, "unit/operator/release/delivery/hot/test_stop_first.py")
_SURGE = NotApplicable("no pod is added; the HotUpgrade's strategy limits the second processes")
_NOT_HELD = Honoured("unit/operator/admission/holds/test_changed_workload.py")
_NOT_INJECTED = Checked(Id.NO_LAUNCHER)
_PERSISTENT = Checked(Id.DATA_VOLUME)
_SETTINGS = Honoured("e2e/test_fresh_settings.py")
_COMPARED = Checked(Id.REQUIRES_RESTART, "e2e/test_image_contents.py")
_PROBED = Honoured("unit/operator/objects/test_default_probes.py")
_ASKED = Checked(Id.UNUSABLE_PROBE, "functional/agent/probe/test_grpc_and_exec_probes.py")
_STOPPED = Checked(Id.PRE_STOP_HOOK, "unit/operator/release/delivery/checks/test_termination.py")
_WORKLOAD: Mapping[str, Verdict] = {
    "template": _PARTS,
    "selector": _CONTROLLER,
    "minReadySeconds": Honoured("test_min_ready_seconds_lengthen_the_first_wave_and_the_window"),
}

# By type. A key has the names of all fields with the same verdict.
_ROWS: Mapping[str, Mapping[str, Verdict]] = {
    "DeploymentSpec": {
        **_WORKLOAD,
        "strategy": _PARTS,
        "replicas revisionHistoryLimit": _CONTROLLER,
        "paused": _NOT_HELD,
        "progressDeadlineSeconds": Honoured("e2e/test_pipelines.py"),
    },
    "DeploymentStrategy": {"type": Checked(Id.RECREATE), "rollingUpdate": _PARTS},
    "RollingUpdateDeployment": {"maxSurge": _SURGE, "maxUnavailable": _AVAILABLE},
    "StatefulSetSpec": {
        **_WORKLOAD,
        "updateStrategy": _PARTS,
        "replicas revisionHistoryLimit ordinals podManagementPolicy": _CONTROLLER,
        "persistentVolumeClaimRetentionPolicy": _CONTROLLER,
        "serviceName": _SAME_POD,
        "volumeClaimTemplates": _PERSISTENT,
    },
    "StatefulSetUpdateStrategy": {
        "type": Checked(Id.RECREATE, _NOT_HELD.test),
        "rollingUpdate": _PARTS,
    },
    "RollingUpdateStatefulSetStrategy": {"partition": _NOT_HELD, "maxUnavailable": _AVAILABLE},
    "DaemonSetSpec": {**_WORKLOAD, "updateStrategy": _PARTS, "revisionHistoryLimit": _CONTROLLER},
    "DaemonSetUpdateStrategy": {"type": _NOT_HELD, "rollingUpdate": _PARTS},
    "RollingUpdateDaemonSet": {"maxSurge": _SURGE, "maxUnavailable": _AVAILABLE},
    "ReplicaSetSpec": {**_WORKLOAD, "replicas": _CONTROLLER},
    "PodTemplateSpec": {"metadata": _SETTINGS, "spec": _PARTS},
    "PodSpec": {
        "containers volumes": _PARTS,
        "initContainers": Checked(Id.INIT_CANNOT_RUN, "e2e/test_init_containers.py"),
        "readinessGates": Checked(Id.READINESS_GATE),
        "resourceClaims": Checked(Id.DEVICE),
        "hostNetwork os restartPolicy": _NOT_INJECTED,
        "runtimeClassName": Checked(Id.NOT_CAPABLE),
        "resources": Checked(Id.MEMORY_LIMIT, "unit/operator/clients/test_pod_memory.py"),
        "imagePullSecrets": Honoured("e2e/test_images.py"),
        "terminationGracePeriodSeconds": _STOPPED,
        "activeDeadlineSeconds ephemeralContainers": NotApplicable("a template may not have it"),
        "evictionResponders": NotApplicable("a rolling update evicts no pod either"),
        "enableServiceLinks": NotApplicable(
            "it promises only Services that are older than the pod"
        ),
        "affinity nodeName nodeSelector tolerations topologySpreadConstraints overhead "
        "preemptionPolicy priority priorityClassName schedulerName schedulingGates "
        "schedulingGroup": NotApplicable("it chooses a node, and the pod has one"),
        "automountServiceAccountToken serviceAccount serviceAccountName dnsConfig dnsPolicy "
        "hostAliases hostname hostnameOverride setHostnameAsFQDN subdomain hostIPC hostPID "
        "hostUsers shareProcessNamespace securityContext": _SAME_POD,
    },
    "Container": {
        "lifecycle livenessProbe readinessProbe startupProbe volumeMounts": _PARTS,
        "image": _COMPARED,
        "imagePullPolicy": Honoured("e2e/test_images.py"),
        "command args": Honoured("test_command_is_prefixed_and_arguments_stay"),
        "env envFrom": _SETTINGS,
        "ports": Checked(Id.SCTP_PORT, "e2e/test_upgrade_under_load.py"),
        "resources": Checked(Id.DEVICE, "e2e/test_memory_limit.py"),
        "volumeDevices": Checked(Id.DEVICE),
        "resizePolicy": Honoured("functional/operator/clients/test_resizes.py"),
        "restartPolicy": _NOT_INJECTED,
        "restartPolicyRules": Checked(
            Id.CONTAINER_CANNOT_RESTART, "test_kubelet_that_goes_by_the_exit_code_sees_each"
        ),
        "workingDir": Honoured("functional/launcher/core/test_folders.py"),
        "stdin stdinOnce tty": Honoured("functional/launcher/kernel/test_terminal.py"),
        "name securityContext terminationMessagePath terminationMessagePolicy": _SAME_CONTAINER,
    },
    "Probe": {
        "httpGet tcpSocket grpc": _PARTS,
        "exec": _ASKED,
        "initialDelaySeconds timeoutSeconds periodSeconds": _PROBED,
        "successThreshold": Honoured("test_success_threshold_takes_as_long_as_the_kubelets"),
        "failureThreshold": Honoured("functional/agent/probe/test_liveness.py"),
        "terminationGracePeriodSeconds": NotApplicable(
            "it applies when the kubelet ends a container"
        ),
    },
    "HTTPGetAction": {"httpHeaders path scheme": _PROBED, "host port protocol": _ASKED},
    "TCPSocketAction": {"host port": _ASKED},
    "GRPCAction": {"mode port": _ASKED, "service": Honoured(_ASKED.test)},
    "Lifecycle": {
        "postStart": Checked(Id.POST_START_HOOK),
        "preStop": _PARTS,
        "stopSignal": Checked(
            Id.UNKNOWN_STOP_SIGNAL, "unit/operator/release/delivery/checks/test_image_process.py"
        ),
    },
    "LifecycleHandler": {  # of preStop
        "sleep": Honoured("test_sleep_delays_the_stop_signal"),
        "exec httpGet tcpSocket": _STOPPED,
    },
    "VolumeMount": {
        "readOnly": _PERSISTENT,
        "subPath subPathExpr": Checked(Id.HAND_OVER_FAILED, _SETTINGS.test),
        "name mountPath mountPropagation recursiveReadOnly bindMountOptions": _SAME_CONTAINER,
    },
    "Volume": {
        "name": _SAME_POD,
        "configMap secret projected downwardAPI": _SETTINGS,
        "gitRepo image": Checked(Id.FETCHED_VOLUME),
        "emptyDir ephemeral": Checked(
            Id.HAND_OVER_FAILED, "functional/agent/upgrade/test_conflicts.py"
        ),
        " ".join(NETWORK_VOLUMES): _PERSISTENT,
        "persistentVolumeClaim hostPath csi flexVolume awsElasticBlockStore azureDisk cinder fc "
        "flocker gcePersistentDisk iscsi photonPersistentDisk portworxVolume rbd scaleIO storageos "
        "vsphereVolume": _PERSISTENT,
    },
    # https://github.com/opencontainers/image-spec/blob/main/config.md
    "ImageConfig": {
        "User Env WorkingDir Volumes": _COMPARED,
        "Entrypoint Cmd": Checked(Id.REQUIRES_RESTART, "e2e/test_image_commands.py"),
        "StopSignal": Checked(Id.UNKNOWN_STOP_SIGNAL, "e2e/test_image_commands.py"),
        "ExposedPorts Labels ArgsEscaped Healthcheck Memory MemorySwap CpuShares": NotApplicable(
            "it has no effect on a Linux container in Kubernetes"
        ),
    },
}

FIELDS: Mapping[str, Verdict] = {
    f"{kind}.{name}": verdict
    for kind, rows in _ROWS.items()
    for names, verdict in rows.items()
    for name in names.split()
}
