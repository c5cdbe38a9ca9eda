"""The model of Kubernetes: API server, admission, controllers of workloads, and kubelet."""
