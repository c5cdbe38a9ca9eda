name: Feature
description: A workload or a way to deploy that hotupgrade does not serve yet.
body:
- type: textarea
  id: need
  attributes:
    label: What do you need, and what do you do today instead?
  validations: {required: true}
- type: textarea
  id: scan
  attributes:
    label: Output of `kubectl hotupgrade scan` for the workload
    render: text
