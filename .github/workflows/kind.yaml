# The runner has Docker and pipx, and pulls the public images.
name: kind
on:
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
    - uses: actions/checkout@v4
    - uses: actions/setup-go@v5
      with:
        go-version-file: sidecar/launcher/go.mod
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - uses: mamba-org/setup-micromamba@v2
    - uses: azure/setup-helm@v4
    - uses: helm/kind-action@v1
      with:
        install_only: true
        version: v0.31.0
    - run: sudo env "PATH=$PATH" "SUDO_UID=$UID" make e2e-kind
