{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "hotupgrade.operator" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1  # not minAvailable, which would block the drain of a node if there is one replica
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "hotupgrade.selector" . | nindent 6 }}
{{- end }}
