"""Defines the types of a reconcile, and what can be read from them.

Start with observation.py, memory.py and wanted.py. actions.py has what a plan can do.
"""
