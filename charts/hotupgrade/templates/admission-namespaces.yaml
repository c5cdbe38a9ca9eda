{{- if .Values.namespaces }}
# No operator would read a HotUpgrade in another namespace, or write its status. So its author is told
# at once. One that exists can still be changed and deleted.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-namespaces
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [hotupgrade.io]
      apiVersions: ["*"]
      operations: [CREATE]
      resources: [hotupgrades]
      scope: Namespaced
  validations:
  # The plugin recognizes the first words: commands/chart_values.py.
  - expression: request.namespace in {{ toJson .Values.namespaces }}
    reason: Forbidden
    messageExpression: >-
      'the operator does not serve the namespace ' + request.namespace +
      ': add it to the value `namespaces` of the Helm release {{ .Release.Namespace }}/{{ .Release.Name }}'
---
{{ include "hotupgrade.binding" (dict "root" . "policy" "namespaces") }}
{{- end }}
