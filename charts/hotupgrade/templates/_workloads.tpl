{{/* The kinds of apps/v1 whose rollouts the operator holds, as in objects/kube/workload_kind.py.
Roles, webhooks and policies take them from here. `controller` begins the name of the controller's
ServiceAccount. Policies take every kind but Deployment to own its pods directly. */}}
{{- define "hotupgrade.workloads" -}}
- {kind: Deployment, resource: deployments, controller: deployment}
- {kind: StatefulSet, resource: statefulsets, controller: statefulset}
- {kind: DaemonSet, resource: daemonsets, controller: daemon-set}
{{- end }}

{{/* The field that the argument names, of each workload, with commas between them. */}}
{{- define "hotupgrade.ofWorkloads" -}}
{{- range $index, $each := include "hotupgrade.workloads" . | fromYamlArray }}
{{- if $index }}, {{ end }}{{ get $each $ }}
{{- end }}
{{- end }}

{{- define "hotupgrade.kinds" -}}
{{ include "hotupgrade.ofWorkloads" "kind" }}
{{- end }}

{{- define "hotupgrade.resources" -}}
{{ include "hotupgrade.ofWorkloads" "resource" }}
{{- end }}

{{- define "hotupgrade.statusResources" -}}
{{ include "hotupgrade.resources" . | replace "," "/status," }}/status
{{- end }}

{{/* The kinds that a HotUpgrade may name. A ReplicaSet has no rollout. */}}
{{- define "hotupgrade.allKinds" -}}
{{ include "hotupgrade.kinds" . | replace "Deployment," "Deployment, ReplicaSet," }}
{{- end }}

{{/* A list in CEL of the kinds that own their pods directly. */}}
{{- define "hotupgrade.podOwners" -}}
['{{ without (include "hotupgrade.kinds" . | splitList ", ") "Deployment" | join "', '" }}']
{{- end }}
