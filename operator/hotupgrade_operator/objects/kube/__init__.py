"""Kubernetes' own types and rules, as far as the operator needs them."""
