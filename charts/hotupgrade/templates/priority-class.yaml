{{- if not .Values.operator.priorityClassName }}
# Pods with a named version are refused while no operator answers, so it must find room before they do.
# This is the highest value outside of the system's classes, which some clusters allow only in kube-system.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {{ include "hotupgrade.operator" . }}
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
value: 1000000000
description: For the operator of hotupgrade, without which some pods cannot be created.
{{- end }}
