apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "hotupgrade.operator" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.operator.replicas }}
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      {{- include "hotupgrade.selector" . | nindent 6 }}
  strategy:
    type: RollingUpdate
    {{- if .Values.operator.hostNetwork }}
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}  # the next pod needs the same ports of the node
    {{- else }}
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}  # the webhook stays available
    {{- end }}
  template:
    metadata:
      labels:
        {{- merge (dict) .Values.operator.podLabels (include "hotupgrade.noMeshLabels" . | fromYaml) | toYaml | nindent 8 }}
        {{- include "hotupgrade.labels" . | nindent 8 }}
      annotations:
        {{- include "hotupgrade.annotations" . | nindent 8 }}
    spec:
      {{- include "hotupgrade.pod" . | nindent 6 }}
      {{- if .Values.operator.hostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      terminationGracePeriodSeconds: 40  # 10 s for preStop, 30 s to stop
      priorityClassName: {{ .Values.operator.priorityClassName | default (include "hotupgrade.operator" .) | quote }}
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway  # allows a cluster with one node
        labelSelector:
          matchLabels:
            {{- include "hotupgrade.selector" . | nindent 12 }}
        matchLabelKeys: [pod-template-hash]
      containers:
      - name: operator
        {{- include "hotupgrade.container" . | nindent 8 }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        command: [hotupgrade-operator]
        ports:
        - {name: webhook, containerPort: {{ .Values.operator.webhookPort | int }}}
        - {name: metrics, containerPort: {{ .Values.operator.metricsPort | int }}}
        startupProbe:  # it creates or reads the CA before it is healthy
          httpGet: {path: /healthz, port: metrics}
          periodSeconds: 2
          failureThreshold: 150  # the API server may be restarting, too
        livenessProbe:
          httpGet: {path: /healthz, port: metrics}
          periodSeconds: 10
          timeoutSeconds: 5
        readinessProbe:
          httpGet: {path: /readyz, port: metrics}
          periodSeconds: 2  # the operator reports 503 for 10 s before it stops
          timeoutSeconds: 5  # a slow replica is better than none: the webhooks fail open at once then
          failureThreshold: 2
        lifecycle:
          preStop:
            sleep: {seconds: 10}  # until the API server no longer calls this pod
        volumeMounts:
        - {name: memory, mountPath: /tmp}
      volumes:
      - name: memory  # for the TLS key, which Python loads only from a file
        emptyDir: {medium: Memory, sizeLimit: 16Mi}
      {{- with .Values.operator.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
