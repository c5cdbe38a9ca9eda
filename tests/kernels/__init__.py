"""Runs tests of the launcher on Debian's kernels with cgroup v2, under qemu: `make test-kernels`.

__main__       the kernels, and the tests that each of them runs
architectures  amd64 and arm64
cluster        runs the cluster of the e2e tests in a guest: `make e2e-cgroup2`
debian         downloads a kernel and its modules, and the programs of an arm64 guest
guest          boots a kernel and runs a command in it; `init` is its first process
programs       builds the launcher, servers and Go tests for a guest
test_*         tests that need such a guest
"""
