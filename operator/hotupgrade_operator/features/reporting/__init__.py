"""Tells people about upgrades: metrics, notifications, traces, and the log of a failed process.

What is left to do is in the status, so the next operator goes on with it. Messages are sent in the
background: that never delays a reconcile, and its failure changes no upgrade.
"""
