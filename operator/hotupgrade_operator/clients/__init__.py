"""Calls to other programs. A reconcile reaches the API server through cluster.py."""
