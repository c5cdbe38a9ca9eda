"""Versions of the cluster's parts. kubebox/go.mod has Kubernetes and etcd, go_tools.py Helm."""

from pathlib import Path

PYTHON = (Path(__file__).parents[2] / ".python-version").read_text().strip()  # also of the images
CONTAINERD = "v2.4.2"
KYVERNO = "v1.19.1"
FLUX_KUSTOMIZE_CONTROLLER = "v1.9.6"
DEBIAN_SUITE = "bookworm"
NEXT_DEBIAN_SUITE = "trixie"
NGINX = "1.22.1"  # of that suite
# Of conda-forge. That Kubernetes is the oldest that the chart supports.
CONDA = {"cosign": "3.0", "kubernetes-server": "1.33", "argocd-cli": "3.4", "redis-server": "8"}
PROMETHEUS_OPERATOR = "v0.93.0"  # only its CRDs
