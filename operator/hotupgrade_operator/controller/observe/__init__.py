"""Reads what a reconcile decides by. Start with observer.py."""
