apiVersion: v1
kind: Service
metadata:
  name: {{ include "hotupgrade.operator" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "hotupgrade.selector" . | nindent 4 }}
  ports:
  - name: webhook
    port: 443
    targetPort: webhook
    appProtocol: https
  - name: metrics
    port: 9442
    targetPort: metrics
    appProtocol: http
