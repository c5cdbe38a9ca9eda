name: test
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        target: [lint, test, e2e]
    steps:
    - uses: actions/checkout@v4
    - uses: actions/setup-go@v5
      with:
        go-version-file: sidecar/launcher/go.mod
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - uses: mamba-org/setup-micromamba@v2
    - name: make ${{ matrix.target }}
      env:
        TARGET: ${{ matrix.target }}
      run: sudo env "PATH=$PATH" "SUDO_UID=$UID" make "$TARGET"
