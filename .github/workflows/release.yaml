# Needs the repository's variable REGISTRY (host/path) and the secrets REGISTRY_USER and REGISTRY_PASSWORD. With the
# secrets COSIGN_PRIVATE_KEY and COSIGN_PASSWORD, it signs.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
    - uses: actions/checkout@v4
    - uses: actions/setup-go@v5
      with:
        go-version-file: sidecar/launcher/go.mod
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - uses: azure/setup-helm@v4
    - uses: sigstore/cosign-installer@v4.0.0
    - uses: docker/setup-qemu-action@v3
    - uses: docker/setup-buildx-action@v3
    - id: registry
      env:
        REGISTRY: ${{ vars.REGISTRY }}
      run: echo "host=${REGISTRY%%/*}" >>"$GITHUB_OUTPUT"
    - uses: docker/login-action@v3
      with:
        registry: ${{ steps.registry.outputs.host }}
        username: ${{ secrets.REGISTRY_USER }}
        password: ${{ secrets.REGISTRY_PASSWORD }}
    - env:
        REGISTRY: ${{ vars.REGISTRY }}
        COSIGN_KEY: ${{ secrets.COSIGN_PRIVATE_KEY && 'env://COSIGN_PRIVATE_KEY' || '' }}
        COSIGN_PRIVATE_KEY: ${{ secrets.COSIGN_PRIVATE_KEY }}
        COSIGN_PASSWORD: ${{ secrets.COSIGN_PASSWORD }}
      run: make release
    - uses: actions/upload-artifact@v4
      with:
        name: dist
        path: dist
