{{/* The operator's settings, which hotupgrade_operator/runtime/settings.py reads. */}}
{{- define "hotupgrade.environment" -}}
- name: HOTUPGRADE_OPERATOR_NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
{{- with .Values.namespaces }}
- name: HOTUPGRADE_OPERATOR_SERVED_NAMESPACES
  value: {{ join "," . | quote }}
{{- end }}
- name: HOTUPGRADE_OPERATOR_POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: HOTUPGRADE_OPERATOR_POD_LABELS
  value: {{ include "hotupgrade.selector" . | replace "\"" "" | replace ": " "=" | replace "\n" "," }}
- name: HOTUPGRADE_OPERATOR_AGENT_IMAGE
  value: {{ include "hotupgrade.image" (dict "root" . "image" .Values.image.agent) | quote }}
- name: HOTUPGRADE_OPERATOR_AGENT_PULL_POLICY
  value: {{ .Values.image.pullPolicy }}
- name: HOTUPGRADE_OPERATOR_AGENT_PULL_SECRETS
  value: {{ join "," .Values.agent.imagePullSecrets | quote }}
- name: HOTUPGRADE_OPERATOR_AGENT_RESOURCES
  value: {{ .Values.agent.resources | default dict | toJson | quote }}
{{- with .Values.agent.artifacts.httpProxy }}
- name: HOTUPGRADE_OPERATOR_AGENT_HTTP_PROXY
  value: {{ replace "$" "$$" . | quote }}
{{- end }}
{{- with .Values.agent.artifacts.httpsProxy }}
- name: HOTUPGRADE_OPERATOR_AGENT_HTTPS_PROXY
  value: {{ replace "$" "$$" . | quote }}
{{- end }}
{{- with .Values.agent.artifacts.noProxy }}
- name: HOTUPGRADE_OPERATOR_AGENT_NO_PROXY
  value: {{ join "," . | quote }}
{{- end }}
{{- with include "hotupgrade.certificates" (.Values.agent.artifacts.caBundle | default "") }}
- name: HOTUPGRADE_OPERATOR_AGENT_ARTIFACT_CA
  value: {{ quote . }}
{{- end }}
- name: HOTUPGRADE_OPERATOR_AGENT_PORT
  value: {{ .Values.agent.port | quote }}
- name: HOTUPGRADE_OPERATOR_AGENT_METRICS_PORT
  value: {{ .Values.agent.metricsPort | quote }}
- name: HOTUPGRADE_OPERATOR_MEMORY_LIMIT_BYTES
  valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: "1"}}
- name: HOTUPGRADE_OPERATOR_STORE_LIMIT_BYTES
  value: {{ .Values.agent.storeLimitBytes | int64 | quote }}
- name: HOTUPGRADE_OPERATOR_PROMETHEUS_ALLOWED
  value: {{ join "," .Values.analysis.prometheus.allowedHosts | quote }}
- name: HOTUPGRADE_OPERATOR_ANALYSIS_WEBHOOKS_ALLOWED
  value: {{ join "," .Values.analysis.webhook.allowedHosts | quote }}
- name: HOTUPGRADE_OPERATOR_NOTIFICATIONS_ALLOWED
  value: {{ join "," .Values.notifications.allowedHosts | quote }}
- name: HOTUPGRADE_OPERATOR_LOG_FORMAT
  value: {{ .Values.logFormat }}
{{- with .Values.tracing.endpoint }}
- name: HOTUPGRADE_OPERATOR_TRACING_ENDPOINT
  value: {{ replace "$" "$$" . | quote }}
{{- end }}
{{- with .Values.tracing.headersSecret }}
- name: HOTUPGRADE_OPERATOR_TRACING_HEADERS
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: headers, optional: true}}
{{- end }}
- name: HOTUPGRADE_OPERATOR_INSPECT_IMAGES
  value: {{ .Values.images.enabled | quote }}
- name: HOTUPGRADE_OPERATOR_FOLLOW_IMAGES
  value: {{ .Values.images.follow | quote }}
- name: HOTUPGRADE_OPERATOR_VERSION_LABELS
  value: {{ join "," .Values.images.versionLabels | quote }}
- name: HOTUPGRADE_OPERATOR_WHOLE_IMAGES
  value: {{ .Values.images.whole | quote }}
- name: HOTUPGRADE_OPERATOR_AUTOSCALING
  value: {{ .Values.autoscaling.enabled | quote }}
- name: HOTUPGRADE_OPERATOR_RESIZE_PODS
  value: {{ .Values.resize.enabled | quote }}
- name: HOTUPGRADE_OPERATOR_ISTIO
  value: {{ .Values.istio.enabled | quote }}
- name: HOTUPGRADE_OPERATOR_GATEWAY_API
  value: {{ .Values.gatewayAPI.enabled | quote }}
- name: HOTUPGRADE_OPERATOR_ISTIO_PROPAGATION_SECONDS
  value: {{ .Values.istio.propagationSeconds | quote }}
- name: HOTUPGRADE_OPERATOR_GATEWAY_PROPAGATION_SECONDS
  value: {{ .Values.gatewayAPI.propagationSeconds | quote }}
- name: HOTUPGRADE_OPERATOR_WEBHOOK_PORT
  value: {{ .Values.operator.webhookPort | quote }}
- name: HOTUPGRADE_OPERATOR_METRICS_PORT
  value: {{ .Values.operator.metricsPort | quote }}
- name: HOTUPGRADE_OPERATOR_SECRET_NAME
  value: {{ include "hotupgrade.secret" . }}
- name: HOTUPGRADE_OPERATOR_LEASE_NAME
  value: {{ include "hotupgrade.operator" . }}
- name: HOTUPGRADE_OPERATOR_WEBHOOK_SERVICE
  value: {{ include "hotupgrade.operator" . }}
- name: HOTUPGRADE_OPERATOR_WEBHOOK_CONFIGURATION
  value: {{ include "hotupgrade.fullname" . | quote }}
{{- end }}
