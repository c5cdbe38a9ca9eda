apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "hotupgrade.serviceAccount" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false  # the pods of the Deployment enable it
