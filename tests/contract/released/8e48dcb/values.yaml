# Every value is described in values.schema.json, which refuses what is not listed there.

nameOverride: ""
fullnameOverride: ""

image:
  registry: ""  # needed: where you pushed the images of deploy/Dockerfile.*
  pullPolicy: IfNotPresent
  pullSecrets: []  # of the operator's pods; for the agent's image see agent.imagePullSecrets
  operator:
    repository: hotupgrade/operator
    tag: ""  # empty: the chart's appVersion
    digest: ""  # sha256:...; wins over the tag
  agent:
    repository: hotupgrade/agent
    tag: ""
    digest: ""

crds:
  enabled: true
  keep: true  # `helm uninstall` leaves the CRD, and with it every HotUpgrade

operator:
  replicas: 2  # both answer admission requests; one of them reconciles
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  priorityClassName: ""
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: []
  affinity: {}
  podLabels: {}
  podAnnotations: {}

agent:
  port: 9440  # https, for the operator
  formerPorts: []  # what port was before: pods of that time listen there until they are replaced
  metricsPort: 9441
  resources:  # of boot and of agent, each
    requests: {cpu: 20m, memory: 96Mi}
    limits: {cpu: 200m, memory: 96Mi}  # where the pod's own containers have limits of that name
  imagePullSecrets: []  # names of Secrets that each injected pod's namespace has
  storeLimitBytes: 2147483648  # sizeLimit of the emptyDir with the artifacts; 80 % of it are used

analysis:
  prometheus:
    allowedHosts: ["*"]  # HOST[:PORT] that a HotUpgrade may name, *.x too; docs/how-to/analysis.md
    ports: [9090]  # that networkPolicy lets the operator reach, at any address; [] is none

istio:
  enabled: false  # the operator may move weights of VirtualServices; docs/how-to/istio.md

gatewayAPI:
  enabled: false  # the operator may move weights of HTTPRoutes; docs/how-to/gateway-api.md

serviceAccount:
  name: ""  # empty: the release's
  annotations: {}

rbac:
  aggregate: true  # admin, edit and view of a namespace hold for its HotUpgrades, too

podDisruptionBudget:
  enabled: true

networkPolicy:
  enabled: true
  apiServer:
    cidrs: []  # empty: any address
    ports: [443, 6443]
  webhookFrom: []  # where the API server calls from; empty: any
  metricsFrom: []  # peers that may scrape; empty: any

monitoring:  # the custom resources need the Prometheus Operator; docs/how-to/monitor.md
  scrapeAnnotations: false  # prometheus.io/... on the operator's pods
  serviceMonitor:  # the operator
    enabled: false
    interval: 30s
    labels: {}  # what your Prometheus selects by
  podMonitor:  # the agents, in every namespace
    enabled: false
    interval: 30s
    labels: {}
  prometheusRule:
    enabled: false
    app: false  # the app's own error rate and latency: a template, see monitoring/app-alerts.yaml
    labels: {}
    runbooks: https://hotupgrade.io/docs/runbooks  # where you keep docs/runbooks
  dashboard:  # a ConfigMap that Grafana's sidecar finds by its label
    enabled: false
    labels: {grafana_dashboard: "1"}
