"""Defines the types of a reconcile. Start with observation.py, memory.py and wanted.py."""
