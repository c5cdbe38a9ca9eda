# written by `make manifests` from values.yaml, for templates/first/defaults.yaml
agent:
  artifacts:
    caBundle: ''
    httpProxy: ''
    httpsProxy: ''
    noProxy:
    - .svc
    - .cluster.local
analysis:
  webhook:
    allowedHosts: []
    ports: []
autoscaling:
  enabled: false
failureLogs:
  enabled: false
gatewayAPI:
  propagationSeconds: 30
images:
  all: false
  enabled: false
  follow: false
  versionLabels:
  - version
  - chart
  - appVersion
  - app-version
  - app_version
  - app.version
  - chartVersion
  - chart-version
  - chart_version
  - imageTag
  - image-tag
  - build
  - commit
  - git-commit
  - git-sha
  - app.openshift.io/runtime-version
  - tags.datadoghq.com/version
  whole: false
istio:
  propagationSeconds: 12
keysDigest: c99b0ab0dabd
logFormat: text
namespaces: []
networkPolicy:
  dnsPorts:
  - 53
  - 5353
  - 8053
notifications:
  allowedHosts:
  - hooks.slack.com
  - '*.api.powerplatform.com'
  - '*.logic.azure.com'
  ports: []
operator:
  hostNetwork: false
  metricsPort: 9442
  webhookPort: 9443
resize:
  enabled: false
tracing:
  endpoint: ''
  headersSecret: ''
