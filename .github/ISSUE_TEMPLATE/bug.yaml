name: Bug
description: A release failed, rolled or waited, and you did not expect it.
body:
- type: markdown
  attributes:
    value: Do not report a vulnerability here; see SECURITY.md. Remove secrets from what you paste.
- type: textarea
  id: what
  attributes:
    label: What did you do, what happened, and what did you expect?
  validations: {required: true}
- type: textarea
  id: status
  attributes:
    label: Output of `kubectl hotupgrade status NAME` and `kubectl hotupgrade history NAME`
    render: text
- type: textarea
  id: manifests
  attributes:
    label: The HotUpgrade and its workload
    render: yaml
- type: input
  id: versions
  attributes:
    label: Versions of hotupgrade, Kubernetes, the nodes' kernel and container runtime, and any mesh
  validations: {required: true}
