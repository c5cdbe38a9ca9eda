{{- if and .Values.images.follow (not .Values.images.whole) }}
# Warns the author of a HotUpgrade at once, also in a dry run. `enable` chooses the scope by it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-scope
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [hotupgrade.io]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [hotupgrades]
      scope: Namespaced
  validations:
  # The plugin recognizes the first words: commands/chart_values.py.
  - expression: object.spec.?artifact.?source.?oci.?scope.orValue('Path') != 'Image'
    message: "the operator will refuse scope Image: use Path, or set images.whole in the chart of hotupgrade"
---
{{ include "hotupgrade.binding" (dict "root" . "policy" "scope" "actions" "Warn") }}
{{- end }}
