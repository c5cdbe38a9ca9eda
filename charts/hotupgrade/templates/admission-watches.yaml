# These policies match no request, and stay after an uninstall or a rollback of the chart. When the last
# policy that reads a built-in kind is deleted, the API server stops watching that kind until it restarts
# (Kubernetes issue 130887). After a reinstall, the other policies would then miss every newer workload,
# and a rejected image could reach the data. On a managed cluster, a user cannot restart the API server.
{{- range $kind := include "hotupgrade.allKinds" . | splitList ", " }}
{{- /* Helm refuses an object that a release with another name or namespace has left. */}}
{{- $name := printf "hotupgrade-watch-%s.%s.%s" (lower $kind) $.Release.Name $.Release.Namespace }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  annotations: {helm.sh/resource-policy: keep}
  labels:
    {{- include "hotupgrade.labels" $ | nindent 4 }}
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: apps/v1, kind: {{ $kind }}}
  matchConstraints:
    resourceRules:
    - apiGroups: [hotupgrade.io]
      apiVersions: [v1alpha1]
      operations: [CONNECT]
      resources: [hotupgrades]
  validations:
  - expression: "true"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  annotations: {helm.sh/resource-policy: keep}
  labels:
    {{- include "hotupgrade.labels" $ | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Audit]
{{- end }}
