"""The names of the preflight checks. Released names must stay."""

from enum import StrEnum


class PreflightCheck(StrEnum):
    PODS_CAPABLE = "PodsCapable"
    TWIN = "Twin"
    MEMORY_HEADROOM = "MemoryHeadroom"
    MEMORY_RETURNED = "MemoryReturned"
    STORE_ROOM = "StoreRoom"
    NETWORK_POLICIES = "NetworkPolicies"
    ROUTES = "Routes"
    AUTOSCALERS = "Autoscalers"
    DARK_PROBE = "DarkProbe"
    LIVENESS_PROBE = "LivenessProbe"
    STARTUP_PROBE = "StartupProbe"
    OWN_SERVERS = "OwnServers"
    LAUNCHER_SETTINGS = "LauncherSettings"
    STOP_SIGNAL = "StopSignal"
    PROBES = "Probes"
    PRE_STOP_HOOKS = "PreStopHooks"
    SHARED_VOLUMES = "SharedVolumes"
    PORTS = "Ports"
    OVERLAP = "Overlap"
    POD_START = "PodStart"
    UNKNOWN_FIELDS = "UnknownFields"
