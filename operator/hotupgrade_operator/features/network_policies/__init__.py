"""Finds the NetworkPolicies that block an upgrade, and creates those that allow it.

Only client.py, observer.py and controller.py do IO.
"""
