apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: {{ include "hotupgrade.fullname" . | quote }}
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
webhooks:
- name: inject.hotupgrade.io
  admissionReviewVersions: [v1]
  clientConfig:
    # The operator sets caBundle to its own CA.
    service:
      name: {{ include "hotupgrade.operator" . }}
      namespace: {{ .Release.Namespace | quote }}
      path: /inject
      port: 443
  rules:
  - apiGroups: [""]
    apiVersions: [v1]
    operations: [CREATE]
    resources: [pods]
    scope: Namespaced
  objectSelector:  # other pods are never sent to the webhook
    matchExpressions:
    - {key: hotupgrade.io/name, operator: Exists}
  failurePolicy: Ignore  # pods start without the operator, too, which then reports that they lack a launcher
  reinvocationPolicy: IfNeeded  # a later webhook may add the container to upgrade
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 5
{{- if .Values.images.follow }}
- name: hold.hotupgrade.io
  admissionReviewVersions: [v1]
  clientConfig:
    service:
      name: {{ include "hotupgrade.operator" . }}
      namespace: {{ .Release.Namespace | quote }}
      path: /hold
      port: 443
  rules:
  - apiGroups: [apps]
    apiVersions: [v1]
    operations: [UPDATE]
    resources: [deployments, statefulsets, daemonsets]
    scope: Namespaced
  matchConditions:  # other workloads are never sent to the webhook
  - name: has-a-hot-upgrade
    expression: >-
      'hotupgrade.io/name' in object.spec.template.metadata.?labels.orValue({}) ||
      'hotupgrade.io/held' in oldObject.metadata.?labels.orValue({})
  - name: rollout-changes
    expression: >-
      object.spec.template != oldObject.spec.template ||
      object.spec.?paused != oldObject.spec.?paused ||
      object.spec.?updateStrategy != oldObject.spec.?updateStrategy
  - name: not-by-the-operator
    expression: request.userInfo.username != 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "hotupgrade.serviceAccount" . }}'
  failurePolicy: Ignore  # without the operator, every rollout goes on as usual
  reinvocationPolicy: IfNeeded  # a later webhook may change more than the image
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 5
{{- end }}
