"""The launcher and hotupgrade-update on a Linux host without Kubernetes."""
