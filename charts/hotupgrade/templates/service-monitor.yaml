{{- with .Values.monitoring.serviceMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "hotupgrade.operator" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "hotupgrade.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "hotupgrade.selector" $ | nindent 6 }}
  endpoints:
  - port: metrics
    interval: {{ .interval }}
    honorLabels: true  # `namespace` is the HotUpgrade's, not the operator's
{{- end }}
{{- end }}
