"""Simulated clusters, and builders of the objects in them. Start at world.py."""
