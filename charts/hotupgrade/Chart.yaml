apiVersion: v2
name: hotupgrade
description: Replaces the server in running pods with a new version, without refusing connections
type: application
version: 0.6.0
appVersion: 0.6.0
# Image changes of native sidecars in running pods, and the CEL functions of the admission policies.
kubeVersion: ">=1.33.0-0"
keywords: [hot-upgrade, zero-downtime, operator]
annotations:
  artifacthub.io/license: Apache-2.0
