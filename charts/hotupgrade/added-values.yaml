# written by `make manifests` from values.yaml, for templates/first/defaults.yaml
agent:
  artifacts:
    caBundle: ''
    httpProxy: ''
    httpsProxy: ''
    noProxy:
    - .svc
    - .cluster.local
autoscaling:
  enabled: false
gatewayAPI:
  propagationSeconds: 30
images:
  enabled: false
  follow: false
istio:
  propagationSeconds: 12
keysDigest: 385fedd5ead2
networkPolicy:
  dnsPorts:
  - 53
  - 5353
  - 8053
operator:
  hostNetwork: false
  metricsPort: 9442
  webhookPort: 9443
resize:
  enabled: false
