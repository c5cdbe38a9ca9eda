"""The HotUpgrade resource: its names in the Kubernetes API, labels and annotations."""

GROUP = "hotupgrade.io"
API_VERSION = "v1alpha1"
KIND = "HotUpgrade"
PLURAL = "hotupgrades"
SHORT_NAME = "hu"
TEMPLATE_KIND = "HotUpgradeAnalysisTemplate"
TEMPLATE_PLURAL = "hotupgradeanalysistemplates"
TEMPLATE_SHORT_NAME = "huat"

LABEL_NAME = "hotupgrade.io/name"  # on the pod: which HotUpgrade; the user sets it on the template
LABEL_REVISION = "hotupgrade.io/revision"  # on the pod: what runs, published by the operator
ANNOTATION_VERSION = "hotupgrade.io/version"  # on the pod: what runs, for people
ANNOTATION_INJECTED = "hotupgrade.io/injected"  # on the pod: JSON InjectionRecord, by the webhook
ANNOTATION_ROLLED = "hotupgrade.io/rolled-for"  # on the pod template: triggers a rollout, no more
LABEL_HELD = "hotupgrade.io/held"  # on a held workload or autoscaler: for which HotUpgrade
ANNOTATION_REQUEST = "hotupgrade.io/request"  # on the HotUpgrade: "<verb>/<unique token>"
