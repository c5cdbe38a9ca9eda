"""Calls to the agents. Start with client.py."""
